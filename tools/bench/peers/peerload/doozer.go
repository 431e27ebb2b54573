package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// The legacy protocol (docs/reference/protocol.md): a four-byte big-endian length, then a protobuf message.
// Request fields: 1 tag, 2 verb, 4 path, 5 value, 9 rev. Response fields: 1 tag, 100 error code, 101 detail.
const (
	verbGet    = 1
	verbSet    = 2
	frameMax   = 8 << 20
	dialMax    = 10 * time.Second
	bufferSize = 64 << 10
)

// doozerConn reads and writes on one goroutine. The requests that follow a batch of responses go out in one write.
type doozerConn struct {
	c    net.Conn
	r    *bufio.Reader
	w    *bufio.Writer
	body []byte
}

// slot is an outstanding request. Its tag is the slot index plus a multiple of depth, so late responses can be recognised.
type slot struct {
	tag  int32
	sent time.Time
	busy bool
}

func dialDoozer(_ *load, addr string) (conn, error) {
	c, err := net.DialTimeout("tcp", addr, dialMax)
	if err != nil {
		return nil, err
	}
	return &doozerConn{c: c, r: bufio.NewReaderSize(c, bufferSize), w: bufio.NewWriterSize(c, bufferSize)}, nil
}

func (d *doozerConn) run(l *load, place int) {
	defer d.c.Close()
	g, n := l.generator(place, l.clients), l.newNotes()
	slots := make([]slot, l.depth)
	outstanding := 0
	send := func(i int) {
		next, more := g.next()
		slots[i].busy = more
		if !more {
			return
		}
		slots[i].tag = int32((int64(slots[i].tag) + int64(l.depth)) & 0x7fffffff)
		slots[i].sent = time.Now()
		d.write(slots[i].tag, next, l.value)
		outstanding++
	}
	for i := range slots {
		slots[i].tag = int32(i)
		send(i)
	}
	for outstanding > 0 {
		// Handle all buffered responses before flushing.
		if d.w.Buffered() > 0 && !d.hasFrame() {
			if err := d.w.Flush(); err != nil {
				l.failed(err)
				return
			}
			d.c.SetReadDeadline(time.Now().Add(l.patience))
		}
		tag, err := d.read()
		var timeout net.Error
		if errors.As(err, &timeout) && timeout.Timeout() {
			// On a timeout, fail all outstanding requests and send new ones.
			for i := range slots {
				if slots[i].busy {
					outstanding--
					l.failed(err)
					send(i)
				}
			}
			continue
		}
		var refused *refusal
		if err != nil && !errors.As(err, &refused) {
			l.failed(err)
			return
		}
		i := int(tag) % l.depth
		if !slots[i].busy || slots[i].tag != tag {
			continue
		}
		outstanding--
		if refused != nil {
			l.failed(refused)
		} else {
			l.ok(n, slots[i].sent)
		}
		send(i)
	}
}

// hasFrame reports whether a complete response is buffered.
func (d *doozerConn) hasFrame() bool {
	if d.r.Buffered() < 4 {
		return false
	}
	head, err := d.r.Peek(4)
	return err == nil && d.r.Buffered()-4 >= int(binary.BigEndian.Uint32(head))
}

func (d *doozerConn) write(tag int32, next request, value []byte) {
	b := d.body[:0]
	b = append(b, 0, 0, 0, 0, 1<<3)
	b = binary.AppendUvarint(b, uint64(uint32(tag)))
	verb := byte(verbGet)
	if next.put {
		verb = verbSet
	}
	b = append(b, 2<<3, verb, 4<<3|2)
	b = binary.AppendUvarint(b, uint64(len(next.key)))
	b = append(b, next.key...)
	if next.put {
		b = append(b, 5<<3|2)
		b = binary.AppendUvarint(b, uint64(len(value)))
		b = append(b, value...)
		// Revision -1: an unconditional write.
		b = append(b, 9<<3, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01)
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	d.w.Write(b)
	d.body = b
}

// refusal is a response with an error code. The connection remains usable.
type refusal struct {
	code   uint64
	detail string
}

func (r *refusal) Error() string { return fmt.Sprintf("error %d %s", r.code, r.detail) }

// read waits for one response and returns its tag.
func (d *doozerConn) read() (int32, error) {
	// Peek, so that a timeout in the middle of a frame loses no bytes.
	head, err := d.r.Peek(4)
	if err != nil {
		return 0, err
	}
	length := int(binary.BigEndian.Uint32(head))
	if length > frameMax {
		return 0, fmt.Errorf("frame of %d bytes exceeds the limit of %d", length, frameMax)
	}
	if 4+length <= bufferSize {
		frame, err := d.r.Peek(4 + length)
		if err != nil {
			return 0, err
		}
		defer d.r.Discard(4 + length)
		return parseResponse(frame[4:])
	}
	frame := make([]byte, 4+length)
	if _, err := io.ReadFull(d.r, frame); err != nil {
		return 0, errors.New("incomplete large frame")
	}
	return parseResponse(frame[4:])
}

var errFrame = errors.New("response is not valid protobuf")

func parseResponse(b []byte) (int32, error) {
	var tag int32
	var refused *refusal
	for len(b) > 0 {
		key, n := binary.Uvarint(b)
		if n <= 0 {
			return 0, errFrame
		}
		b = b[n:]
		v, n := binary.Uvarint(b)
		if n <= 0 || key&7 != 0 && key&7 != 2 {
			return 0, errFrame
		}
		b = b[n:]
		var text []byte
		if key&7 == 2 {
			if uint64(len(b)) < v {
				return 0, errFrame
			}
			text, b = b[:v], b[v:]
		}
		switch key >> 3 {
		case 1:
			tag = int32(v)
		case 100:
			refused = &refusal{code: v}
		case 101:
			if refused != nil {
				refused.detail = string(text)
			}
		}
	}
	if refused != nil {
		return tag, refused
	}
	return tag, nil
}

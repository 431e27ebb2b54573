"""Exercises python3-etcd3, which uses gRPC. Arguments: host and port."""
import sys

import etcd3

client = etcd3.client(host=sys.argv[1], port=int(sys.argv[2]), timeout=30)

events, cancel = client.watch_prefix("/py/")
client.put("/py/a", "1")
client.put("/py/b", b"\x00\xff")
value, meta = client.get("/py/b")
print("get", value, meta.version)
print("range", [meta.key for _, meta in client.get_prefix("/py/", sort_order="descend")])
print("replace", client.replace("/py/a", "1", "2"), client.replace("/py/a", "1", "3"))
print("delete", client.delete("/py/b"))
print("events", [(type(event).__name__, event.key) for _, event in zip(range(4), events)])
cancel()

lease = client.lease(60, lease_id=2**62 + 1)
client.put("/py/leased", "x", lease=lease)
print("lease", lease.id, lease.granted_ttl, lease.keys, lease.refresh()[0].TTL)
lease.revoke()
print("revoked", client.get("/py/leased")[0])

first, second = client.lock("job"), client.lock("job")
print("lock", first.acquire(), first.is_acquired(), second.is_acquired(), first.release(), second.acquire())

status = client.status()
print("cluster", status.version, len(list(client.members)), status.leader is not None)

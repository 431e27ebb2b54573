"""Exercises python3-etcd3gw, which uses the JSON gateway. Arguments: host and port."""
import sys

import etcd3gw
from etcd3gw.lease import Lease

client = etcd3gw.client(host=sys.argv[1], port=int(sys.argv[2]))

# The library does not wait until a watch exists, so this one starts at a known revision.
start = int(client.status()["header"]["revision"]) + 1
events, cancel = client.watch_prefix("/gw/", start_revision=start)
client.put("/gw/a", "1")
print("create", client.create("/gw/b", "x"), client.create("/gw/b", "y"))
print("range", [(meta["key"], value) for value, meta in client.get_prefix("/gw/")])
print("replace", client.replace("/gw/a", "1", "2"), client.replace("/gw/a", "1", "3"))
print("delete", client.delete("/gw/b"), client.delete("/gw/b"))
print("events", [(event.get("type", "PUT"), event["kv"]["key"]) for _, event in zip(range(4), events)])
cancel()

# The library sends this id as a JSON number, which a double cannot represent.
granted = client.post(client.get_url("/lease/grant"), json={"TTL": 60, "ID": 2**62 + 3})
lease = Lease(int(granted["ID"]), client)
client.put("/gw/leased", "x", lease=lease)
print("lease", lease.id, lease.keys(), lease.refresh(), lease.revoke(), client.get("/gw/leased"))

first, second = client.lock("gw", 60), client.lock("gw", 60)
print("lock", first.acquire(), second.acquire(), first.refresh(), first.release(), second.acquire())
print("cluster", client.status()["version"], len(client.members()))

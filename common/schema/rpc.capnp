@0xb3a1c0de00000002;
# The header of every frame. See common/wire/PROTOCOL.md for the bytes around it.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("cairn::schema");
using Types = import "types.capnp";

struct RpcHeader {
  enum Kind {
    hello @0;       # first frame of the connecting side; answered by a response
    request @1;
    response @2;    # carries the id of its request
    push @3;        # from the accepting side, unasked; not answered
    ping @4;        # from the connecting side when the peer was silent; answered at once by an empty response
  }
  id @0 :UInt64;
  kind @1 :Kind;
  status @2 :UInt16;        # responses: Errc, 0 = ok
  deadlineMs @3 :UInt32;    # requests: the sender stops waiting after so long; 0 = no limit
  detail @4 :Text;          # error responses: the human-readable message
  body @5 :AnyPointer;      # Hello | MdsRequest | MdsReply | MdsPush | OsdRequest | OsdReply
}

struct Hello {
  enum Role {
    client @0;
    osd @1;
    mds @2;
    admin @3;
  }
  protocol @0 :UInt16;
  role @1 :Role;
  cluster @2 :Types.Uuid;   # zero: the sender does not know it yet and adopts the one in the reply
  peer @3 :UInt64;          # session id (client) or OSD id; 0 = none. A new connection of the same role and
                            # peer supersedes older ones: they are closed and drained before the answer.
  answer :group {           # filled in by the accepting side
    cluster @4 :Types.Uuid;
    role @5 :Role;
    id @6 :UInt64;          # OSD id or MDS id
  }
  # The proof of the cluster key, see PROTOCOL.md. Absent if the sender has no key.
  random @7 :Data;          # the sender's nonce, 32 bytes
  proof @8 :Data;           # 32 bytes for each key that the end has
  reached @9 :Text;         # of the client: the address of the server, HOST:PORT with a numeric host
  keyFile @10 :Text;        # of the server: where a client on the same machine finds the key
  keyRequired @11 :Bool;    # of the server: it refuses peers without the key
  encrypt @12 :Bool;        # of the server: connect again with TLS; of the client: asks for that answer
  keyId @13 :UInt64;        # the client key that the proofs are made with; 0: the cluster's key. The server repeats it.
  keyRole @14 :Types.KeyRole;  # of the client: the role of that key
}

"""MD4 (RFC 1320), in which SMB servers store passwords. hashlib lacks it with OpenSSL 3."""
import struct

MASK = 0xFFFFFFFF
# For each round: its constant, its shifts, and the order of the words.
ROUNDS = ((0, (3, 7, 11, 19), tuple(range(16))),
          (0x5A827999, (3, 5, 9, 13), (0, 4, 8, 12, 1, 5, 9, 13, 2, 6, 10, 14, 3, 7, 11, 15)),
          (0x6ED9EBA1, (3, 9, 11, 15), (0, 8, 4, 12, 2, 10, 6, 14, 1, 9, 5, 13, 3, 11, 7, 15)))


def md4(message: bytes) -> bytes:
    padded = message + b"\x80" + bytes((55 - len(message)) % 64) + struct.pack("<Q", 8 * len(message))
    state = [0x67452301, 0xEFCDAB89, 0x98BADCFE, 0x10325476]
    for words in struct.iter_unpack("<16I", padded):
        a, b, c, d = state
        for number, (constant, shifts, order) in enumerate(ROUNDS):
            for index, shift in zip(order, shifts * 4):
                mixed = (b & c | ~b & d, b & c | b & d | c & d, b ^ c ^ d)[number]
                total = (a + mixed + words[index] + constant) & MASK
                a, b, c, d = d, (total << shift | total >> 32 - shift) & MASK, b, c
        state = [(old + new) & MASK for old, new in zip(state, (a, b, c, d))]
    return struct.pack("<4I", *state)

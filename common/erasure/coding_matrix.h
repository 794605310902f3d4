// The coefficients of Cairn's erasure code with k data shards and m parity shards: a matrix of
// m x k bytes. It equals the result of Jerasure's `reed_sol_vandermonde_coding_matrix(k, m, 8)`.
// The coefficients are part of the shard format (see README.md).
#pragma once

#include <cstdint>
#include <vector>

namespace cairn {

// Row-major: [p * k + d] is the coefficient of data shard d in parity shard p.
// Requires: k + m <= 256. Any thread.
std::vector<uint8_t> codingMatrix(unsigned k, unsigned m);

}  // namespace cairn

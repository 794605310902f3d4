#include "client/views/timeseries/integer_codec.h"

#include <array>
#include <numeric>
#include <vector>

#include "client/views/timeseries/bit_stream.h"

namespace cairn::client::views::timeseries {

using storage::putVarint;
using storage::unzigzag;
using storage::zigzag;

namespace {

constexpr size_t kShortList = 16;  // a shorter list does not repay a header

// Which numbers are coded: for a noisy gauge, a counter, or a counter whose rate drifts.
enum Predictor : uint8_t { kLevels, kSteps, kChangesOfSteps };
constexpr unsigned kPredictorMask = 3, kSparseFlag = 4;

// An exponential Golomb code: the width of `value >> k` in unary, then the remaining bits.
void putGolomb(BitWriter& bits, uint64_t value, unsigned k) {
  const unsigned width = std::bit_width(value >> k);
  bits.put(0, width);
  bits.put(1, 1);
  bits.put(value, width == 0 ? k : k + width - 1);
}

uint64_t readGolomb(BitReader& bits, unsigned k) {
  const unsigned width = bits.unary();
  if (width == 0) return bits.take(k);
  if (k + width <= 64) return bits.take(k + width - 1) | uint64_t{1} << (k + width - 1);
  bits.reject();
  return 0;
}

// Finds the cheapest Golomb parameter for the values that were added.
class GolombCost {
 public:
  struct Choice {
    unsigned k = 0;
    uint64_t bits = 0;
  };
  void add(uint64_t value, uint64_t times = 1) { byWidth_[std::bit_width(value)] += times; }

  [[nodiscard]] Choice best() const {
    Choice choice{.k = 0, .bits = byWidth_[0]};
    uint64_t fitting = byWidth_[0], wider = 0;
    for (uint64_t width = 1; width <= 64; ++width) {
      choice.bits += 2 * width * byWidth_[width];
      wider += byWidth_[width];
    }
    // Raising k costs one bit for each value of at most k bits, and saves one above k + 1 bits.
    while ((wider -= byWidth_[choice.k + 1]) > fitting) {
      choice.bits -= wider - fitting;
      fitting += byWidth_[++choice.k];
    }
    return choice;
  }

 private:
  uint64_t byWidth_[65] = {};
};

// Memory sizes, for example, move in steps of 4096.
uint64_t divideByCommonFactor(std::span<uint64_t> steps) {
  uint64_t factor = 0;
  for (const uint64_t step : steps) {
    const uint64_t size = std::min(step, 0 - step);
    if (size != 0 && size != factor && (factor == 0 || size % factor != 0))
      factor = std::gcd(factor, size);
    if (factor == 1) return 1;
  }
  if (factor == 0 || factor > INT64_MAX) return 1;
  for (uint64_t& step : steps)
    if (step != 0) step = static_cast<int64_t>(step) / static_cast<int64_t>(factor);
  return factor;
}

struct Residuals {
  Predictor predictor;
  std::vector<uint64_t> values;  // zigzag distances from `centre`
  uint64_t centre = 0;
  uint64_t estimatedBits = 0;
};

Residuals predict(Predictor predictor, const std::vector<uint64_t>& steps) {
  Residuals out{predictor, steps};
  if (predictor == kLevels) std::partial_sum(steps.begin(), steps.end(), out.values.begin());
  if (predictor == kChangesOfSteps)
    std::adjacent_difference(steps.begin(), steps.end(), out.values.begin());
  std::array<int64_t, kShortList - 1> probes;
  for (size_t i = 0; i < probes.size(); ++i)
    probes[i] = static_cast<int64_t>(out.values[i * steps.size() / probes.size()]);
  std::nth_element(probes.begin(), probes.begin() + probes.size() / 2, probes.end());
  const uint64_t centre = probes[probes.size() / 2];
  uint64_t bits = 0;
  for (uint64_t& value : out.values) {
    value = zigzag(value - centre);
    bits += std::bit_width(value | 1) - 1 + 2 * (value != 0);
  }
  out.centre = centre;
  out.estimatedBits = bits;
  return out;
}

void putResiduals(std::string& to, const Residuals& residuals) {
  GolombCost all, gaps, nonZero;
  uint64_t zeros = 0;
  for (const uint64_t value : residuals.values) {
    if (value == 0) {
      ++zeros;
      continue;
    }
    all.add(0, zeros);
    all.add(value);
    gaps.add(std::exchange(zeros, 0));
    nonZero.add(value - 1);
  }
  all.add(0, zeros);
  if (zeros != 0) gaps.add(zeros);
  const auto dense = all.best(), gap = gaps.best(), rest = nonZero.best();
  const bool sparse = gap.bits + rest.bits < dense.bits;

  putVarint(to, zigzag(residuals.centre));
  BitWriter bits(to);
  bits.put(residuals.predictor | (sparse ? kSparseFlag : 0), 3);
  bits.put(sparse ? rest.k : dense.k, 6);
  if (sparse) bits.put(gap.k, 6);
  zeros = 0;
  for (const uint64_t value : residuals.values) {
    if (!sparse) {
      putGolomb(bits, value, dense.k);
    } else if (value == 0) {
      ++zeros;
    } else {
      putGolomb(bits, std::exchange(zeros, 0), gap.k);
      putGolomb(bits, value - 1, rest.k);
    }
  }
  if (zeros != 0) putGolomb(bits, zeros, gap.k);
  bits.finish();
}

// Fills `values` with the predictor's numbers, and returns the predictor.
unsigned readResiduals(storage::Decoder& in, std::span<uint64_t> values) {
  const uint64_t centre = unzigzag(in.varint());
  BitReader bits(in);
  const auto mode = static_cast<unsigned>(bits.take(3)), k = static_cast<unsigned>(bits.take(6));
  std::fill(values.begin(), values.end(), centre);
  if ((mode & kSparseFlag) == 0) {
    for (uint64_t& value : values) value += unzigzag(readGolomb(bits, k));
  } else {
    const auto gapK = static_cast<unsigned>(bits.take(6));
    for (size_t i = 0; i < values.size(); ++i) {
      i += std::min(readGolomb(bits, gapK), values.size());
      if (i < values.size()) values[i] += unzigzag(readGolomb(bits, k) + 1);
    }
  }
  bits.finish();
  return mode & kPredictorMask;
}

}  // namespace

void putIntegers(std::string& to, std::span<const uint64_t> values) {
  if (values.size() < kShortList) {
    uint64_t last = 0;
    for (const uint64_t value : values) putVarint(to, zigzag(value - std::exchange(last, value)));
    return;
  }
  std::vector<uint64_t> steps(values.size() - 1);
  for (size_t i = 0; i < steps.size(); ++i) steps[i] = values[i + 1] - values[i];
  putVarint(to, zigzag(values[0]));
  putVarint(to, divideByCommonFactor(steps));
  Residuals best = predict(kSteps, steps);
  for (const Predictor predictor : {kLevels, kChangesOfSteps})
    if (Residuals other = predict(predictor, steps); other.estimatedBits < best.estimatedBits)
      best = std::move(other);
  putResiduals(to, best);
}

void readIntegers(storage::Decoder& in, std::span<uint64_t> values) {
  if (values.size() < kShortList) {
    uint64_t last = 0;
    for (uint64_t& value : values) value = last += unzigzag(in.varint());
    return;
  }
  const uint64_t first = unzigzag(in.varint()), factor = in.varint();
  values[0] = 0;
  const unsigned predictor = readResiduals(in, values.subspan(1));
  if (predictor > kChangesOfSteps) in.reject();
  for (unsigned sums = 0; sums < predictor; ++sums)
    std::partial_sum(values.begin(), values.end(), values.begin());
  for (uint64_t& value : values) value = first + value * factor;
}

}  // namespace cairn::client::views::timeseries

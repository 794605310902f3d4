#include "client/views/timeseries/chunk_page.h"

#include "client/views/timeseries/integer_codec.h"
#include "client/views/timeseries/value_codec.h"
#include "common/base/units.h"

namespace cairn::client::views::timeseries {

void ChunkPageBuilder::add(Column column, std::span<const Point> points) {
  scratch_.resize(points.size());
  for (size_t i = 0; i < points.size(); ++i) scratch_[i] = points[i].timeMs;
  if (scratch_ != lastTimes_) {
    lastTimes_ = scratch_;
    std::string list;
    storage::putVarint(list, points.size());
    putIntegers(list, scratch_);
    const auto [known, isNew] = timeLists_.try_emplace(std::move(list), timeLists_.size());
    if (isNew) storage::putString(times_, known->first);
    lastTimeList_ = known->second;
  }
  for (size_t i = 0; i < points.size(); ++i) scratch_[i] = std::bit_cast<uint64_t>(points[i].value);
  const size_t before = values_.size();
  putValues(values_, scratch_);
  storage::putVarint(directory_, column - std::exchange(lastColumn_, column));
  storage::putVarint(directory_, lastTimeList_);
  storage::putVarint(directory_, values_.size() - before);
  ++chunks_;
}

bool ChunkPageBuilder::full() const {
  constexpr size_t kMostChunks = 2048, kPageBytes = 64 * kKiB;
  return chunks_ >= kMostChunks || directory_.size() + times_.size() + values_.size() >= kPageBytes;
}

std::string ChunkPageBuilder::take() {
  std::string page;
  storage::putString(page, directory_);
  storage::putString(page, times_);
  page += values_;
  *this = {};
  return page;
}

ChunkPageReader::ChunkPageReader(std::string_view page) : values_(page) {
  directory_ = Decoder(values_.string());
  for (Decoder times(values_.string()); !times.atEnd();) timeLists_.push_back(times.string());
}

bool ChunkPageReader::decode(size_t timeList, std::string_view values, Points& to) {
  if (timeList >= timeLists_.size()) return false;
  if (timeList != decodedTimeList_) {
    Decoder in(timeLists_[timeList]);
    times_.resize(in.upTo(kMaxChunkPoints));
    readIntegers(in, times_);
    if (!in.good()) return false;
    decodedTimeList_ = timeList;
  }
  Decoder in(values);
  scratch_.resize(times_.size());
  readValues(in, scratch_);
  const size_t first = to.size();
  to.resize(first + times_.size());
  for (size_t i = 0; i < times_.size(); ++i)
    to[first + i] = {static_cast<int64_t>(times_[i]), std::bit_cast<double>(scratch_[i])};
  return in.good() && in.atEnd();
}

Result<void> ChunkPageReader::read(Column column, Points& to) {
  while (!directory_.atEnd() && column_ + Decoder(directory_).varint() <= column) {
    column_ += directory_.varint();
    const size_t timeList = directory_.varint();
    const std::string_view values = values_.take(directory_.varint());
    if (column_ == column && !decode(timeList, values, to)) directory_.reject();
  }
  if (directory_.good() && values_.good()) return {};
  return fail(Errc::kCorrupt, "a page of samples is malformed");
}

}  // namespace cairn::client::views::timeseries

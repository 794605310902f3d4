// The samples are made up, with the field names of smartmontools 7.3.
#include "osd/devices/smartctl.h"

#include <doctest/doctest.h>

namespace cairn::osd::smartctl_test {

SmartData passed(const std::string& protocol, const std::string& fields) {
  return parseSmartctl(R"({"smart_status": {"passed": true}, "device": {"protocol": ")" + protocol +
                       "\"}, " + fields + "}")
      .smart.value();
}

TEST_CASE("smartctl: ATA attributes are read by name, and the standard wear figure wins") {
  const std::string table = R"j("in_smartctl_database": true, "ata_smart_attributes": {"table": [
    {"id": 5, "name": "Reallocated_Sector_Ct", "raw": {"value": 131072003, "string": "3 (2000)"}},
    {"id": 177, "name": "Wear_Leveling_Count", "value": 8},
    {"id": 187, "name": "Reported_Uncorrect", "raw": {"string": "1"}},
    {"id": 197, "name": "Current_Pending_ECC_Cnt", "raw": {"string": "1"}},
    {"id": 230, "name": "Media_Wearout_Indicator", "value": 1}]})j";
  const SmartData s = passed("ATA", table);
  CHECK((s.reallocated == 3 && s.mediaErrors == 1 && !s.pending && s.wearPercent == 92));
  CHECK((s.worn() && s.whyFailing().empty()));
  CHECK(passed("ATA", table + R"(, "ata_device_statistics": {"pages": [{"table": [
    {"name": "Percentage Used Endurance Indicator", "value": 40}]}]})")
            .wearPercent == 40);
  CHECK(passed("ATA", R"("ata_smart_attributes": {"table": [
    {"name": "Current_Pending_Sector", "raw": {"string": "8"}}]})")
            .whyFailing() == "unreadable sectors: 8");
}

TEST_CASE("smartctl: a SAS disk with many defects is failing although its check passes") {
  const SmartData s = passed("SCSI", R"("temperature": {"current": 0},
    "scsi_grown_defect_list": 150, "scsi_pending_defects": {"count": 0},
    "scsi_percentage_used_endurance_indicator": 4, "scsi_error_counter_log": {
    "read": {"total_uncorrected_errors": 2}, "verify": {"total_uncorrected_errors": 3}})");
  CHECK((!s.celsius && s.pending == 0 && s.wearPercent == 4 && s.mediaErrors == 5));
  CHECK(s.whyFailing() == "reallocated sectors: 150");
}

TEST_CASE("smartctl: unexpected output gives no data") {
  for (const char* text : {"", "{", "[1]", "7", R"({"smart_status": 1, "model_name": []})"})
    CHECK(!parseSmartctl(text).smart);
  CHECK(!passed("ATA", R"("ata_smart_attributes": {"table": [1, {"id": "5"}]})").reallocated);
}

}  // namespace cairn::osd::smartctl_test

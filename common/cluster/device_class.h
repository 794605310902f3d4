// The names of the device classes, as users read and write them.
#pragma once

#include <array>
#include <optional>
#include <string_view>

#include "common/schema/types.capnp.h"

namespace cairn {

inline constexpr std::array kDeviceClassNames = {"ssd", "hdd", "cloud"};

// False for a class of a later release.
constexpr bool isKnownClass(schema::DeviceClass deviceClass) {
  return static_cast<size_t>(deviceClass) < kDeviceClassNames.size();
}

constexpr const char* className(schema::DeviceClass deviceClass) {
  return isKnownClass(deviceClass) ? kDeviceClassNames[static_cast<size_t>(deviceClass)]
                                   : "unknown";
}

constexpr std::optional<schema::DeviceClass> classNamed(std::string_view name) {
  for (size_t i = 0; i < kDeviceClassNames.size(); ++i)
    if (name == kDeviceClassNames[i]) return static_cast<schema::DeviceClass>(i);
  return std::nullopt;
}

}  // namespace cairn

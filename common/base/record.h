// The encoding of structs that pgweir's processes store or send to each other: Protocol Buffers,
// with the schema taken from BOOST_DESCRIBE_STRUCT.
//
// A member's field number is its position in that macro. Members that have their default value are
// omitted, and unknown fields are skipped, so appending a member is compatible. Removing or
// reordering members, or changing a type or a default, needs a new kVersion.
//
// Members can be integers, enums, double, std::string, durations, time points, described structs
// and classes, pairs, tuples and arrays, and vectors and optionals of those, which must be empty by
// default. The caller validates enums.
#pragma once

#include <boost/describe/class.hpp>
#include <boost/describe/members.hpp>
#include <boost/mp11/algorithm.hpp>
#include <boost/pfr/tuple_size.hpp>
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>

#include <chrono>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "common/base/bytes.h"

namespace weir::record {

// A record is one length-delimited field with this number, so truncation is always detected.
inline constexpr protozero::pbf_tag_type kVersion = 1;

namespace detail {

using Wire = protozero::pbf_wire_type;

template <typename T>
constexpr bool kIsVector = boost::mp11::mp_similar<T, std::vector<int>>::value;
template <typename T>
constexpr bool kIsOptional = boost::mp11::mp_similar<T, std::optional<int>>::value;
template <typename T>
constexpr bool kIsDuration = boost::mp11::mp_similar<T, std::chrono::seconds>::value;
template <typename T>
constexpr bool kIsTime = boost::mp11::mp_similar<T, std::chrono::sys_seconds>::value;

// Calls VISIT with each field number and that member of each of OBJECTS.
template <typename T> void for_each_member(auto visit, auto&... objects) {
  using namespace boost::mp11;
  protozero::pbf_tag_type tag = 0;
  if constexpr (boost::describe::has_describe_members<T>::value) {
    using Members = boost::describe::describe_members<T, boost::describe::mod_any_access>;
    if constexpr (std::is_aggregate_v<T>) {
      static_assert(mp_size<Members>::value == boost::pfr::tuple_size_v<T>,
                    "BOOST_DESCRIBE_STRUCT must list every member");
    }
    mp_for_each<Members>([&](auto member) { visit(++tag, objects.*member.pointer...); });
  } else {
    mp_for_each<mp_iota<std::tuple_size<T>>>(
        [&](auto i) { visit(++tag, std::get<decltype(i)::value>(objects)...); });
  }
}

template <typename T> void write(std::string& out, protozero::pbf_tag_type tag, const T& value) {
  protozero::pbf_writer writer(out);
  if constexpr (kIsVector<T>) {
    for (const auto& element : value) write(out, tag, element);
  } else if constexpr (kIsOptional<T>) {
    if (value) write(out, tag, *value);
  } else if constexpr (kIsTime<T>) {
    write(out, tag, value.time_since_epoch());
  } else if constexpr (kIsDuration<T>) {
    write(out, tag, value.count());
  } else if constexpr (std::is_same_v<T, std::string>) {
    writer.add_bytes(tag, value);
  } else if constexpr (std::is_same_v<T, double>) {
    writer.add_double(tag, value);
  } else if constexpr (std::is_scalar_v<T>) {
    writer.add_uint64(tag, static_cast<std::uint64_t>(value));
  } else {
    const T defaults{};
    const std::size_t start = out.size();
    const auto write_member = [&]<typename M>(auto number, const M& member, const M& initial) {
      if constexpr (std::is_scalar_v<M> || std::is_same_v<M, std::string>) {
        if (member == initial) return;
      }
      write(out, number, member);
    };
    for_each_member<T>(write_member, value, defaults);
    std::string header; // a nested pbf_writer would drop an element that has only default values
    protozero::add_varint_to_buffer(&header, protozero::tag_and_type(tag, Wire::length_delimited));
    protozero::add_varint_to_buffer(&header, out.size() - start);
    out.insert(start, header);
  }
}

inline void require(bool condition) {
  if (!condition) throw protozero::exception();
}

template <typename T> void read(protozero::pbf_reader& in, T& value) {
  if constexpr (kIsVector<T>) {
    read(in, value.emplace_back());
  } else if constexpr (kIsOptional<T>) {
    read(in, (value = typename T::value_type{}).value());
  } else if constexpr (kIsTime<T> || kIsDuration<T>) {
    typename T::rep count{};
    read(in, count);
    value = T(std::chrono::duration<typename T::rep, typename T::period>(count));
  } else if constexpr (std::is_same_v<T, std::string>) {
    require(in.has_wire_type(Wire::length_delimited));
    value = in.get_bytes();
  } else if constexpr (std::is_same_v<T, double>) {
    require(in.has_wire_type(Wire::fixed64));
    value = in.get_double();
  } else if constexpr (std::is_scalar_v<T>) {
    require(in.has_wire_type(Wire::varint));
    const std::uint64_t number = in.get_uint64();
    value = static_cast<T>(number);
    require(static_cast<std::uint64_t>(value) == number);
  } else {
    require(in.has_wire_type(Wire::length_delimited));
    value = T{}; // the defaults that write() compared with
    for (protozero::pbf_reader body = in.get_message(); body.next();) {
      protozero::pbf_reader field = body;
      const auto tag = body.tag();
      body.skip();
      for_each_member<T>(
          [&](auto number, auto& member) {
            if (number == tag) read(field, member);
          },
          value);
    }
  }
}

} // namespace detail

// Appends VALUE to OUT.
template <typename T> void encode(std::string& out, const T& value) {
  detail::write(out, kVersion, value);
}

// Returns nothing unless BYTES are exactly one well-formed record of this version.
template <typename T> std::optional<T> decode(Bytes bytes) {
  try {
    protozero::pbf_reader in(as_text(bytes).data(), bytes.size());
    detail::require(in.next() && in.tag() == kVersion);
    T value{};
    detail::read(in, value);
    detail::require(in.length() == 0);
    return value;
  } catch (const protozero::exception&) {
    return std::nullopt;
  }
}

} // namespace weir::record

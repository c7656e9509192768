# ./package builds twice with clang: once to record which code a load runs, and once to optimize for that.
option(WEIR_INSTRUMENT "count how often each branch runs" OFF)
set(WEIR_PROFILE "" CACHE FILEPATH "optimize by this output of llvm-profdata, also at link time")
if(WEIR_INSTRUMENT)
  # The counters are a mapping of their file, because forked processes end without exit().
  add_compile_options(-fprofile-generate -fprofile-continuous)
  add_link_options(-fprofile-generate -fprofile-continuous)
elseif(WEIR_PROFILE)
  # The main() of each other program would be reported as differing from pgweir's.
  add_compile_options(-fprofile-use=${WEIR_PROFILE} -Wno-backend-plugin)
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
  # A new profile must rebuild every file, because the linker cannot combine two.
  file(SHA1 ${WEIR_PROFILE} profile_hash)
  add_compile_definitions(WEIR_PROFILE_HASH=${profile_hash})
endif()
if(WEIR_INSTRUMENT OR WEIR_PROFILE)
  add_compile_options("SHELL:-mllvm -disable-vp") # only exit() would write the profile of values
endif()

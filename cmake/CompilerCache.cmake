# ccache makes a switch of branch, or a build in an emptied folder, take seconds.
# Each checkout has its own entries (no base_dir), because unity sources and precompiled headers contain its absolute path.
# A tree keeps its first choice. ./check installs ccache, and would otherwise rebuild what ./quickstart has built.
find_program(WEIR_CCACHE_PROGRAM ccache)
string(COMPARE NOTEQUAL "${WEIR_CCACHE_PROGRAM}" WEIR_CCACHE_PROGRAM-NOTFOUND weir_has_ccache)
option(WEIR_CCACHE "compile through ccache if it is installed" ${weir_has_ccache})
if(WEIR_CCACHE AND WEIR_CCACHE_PROGRAM AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # The depend mode saves a run of the preprocessor at each miss. Precompiled headers need the other settings.
  set(CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_DEPEND=1
    CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${WEIR_CCACHE_PROGRAM})
  add_compile_options("$<$<COMPILE_LANG_AND_ID:CXX,Clang>:SHELL:-Xclang -fno-pch-timestamp>")
endif()

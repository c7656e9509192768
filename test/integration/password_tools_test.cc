// pg_md5 and pg_enc, compared with those of Debian's Pgpool-II.
#include <gtest/gtest.h>

#include "test/support/pgweir.h"
#include "test/support/scoped_folder.h"

namespace weir::test {
namespace {

class PasswordTools : public testing::Test {
protected:
  void SetUp() override {
    folder.write("conf", "backend_clustering_mode = 'raw'\n");
    folder.write("users", "ann:a:b\n\nbob:pw\n");
    ASSERT_EQ(shell("umask 077; echo key > key").code, 0);
  }

  Output shell(const std::string& script, bool pgpool = false) const {
    SpawnOptions command = folder.command({"/bin/sh", "-ec", script});
    command.as_server_user = false;
    command.environment = {{"MD5", pgpool ? "/usr/sbin/pg_md5" : program_under_test("pg_md5")},
                           {"ENC", pgpool ? "/usr/sbin/pg_enc" : program_under_test("pg_enc")},
                           {"PGPOOLKEYFILE", "key"}};
    return run(command);
  }

  ScopedFolder folder{"tools"};
};

TEST_F(PasswordTools, SameOutputAndFilesAsPgpool) {
  for (const std::string command :
       {"$MD5 pw", "$MD5 -i users", "$MD5 -m -f conf pw",
        "$MD5 --md5auth --config-file=conf --input-file=users", "$ENC pw", "$ENC -K other -i users",
        "$ENC -k key $(seq -s x 30)",
        "$ENC -m -f conf -i users; $ENC --update-pass -f conf -u ann new"}) {
    const std::string script = ": > pool_passwd; " + command + "; cat pool_passwd";
    const Output ours = shell(script);
    EXPECT_EQ(ours.code, 0) << command;
    EXPECT_EQ(ours.out, shell(script, true).out) << command;
  }
}

TEST_F(PasswordTools, PipedInputAndWindowsKeyFile) {
  EXPECT_EQ(shell("echo pw | $MD5 -p").out, "8fe4c11451281c094a6578e6ddbf5eed\n");
  folder.write("key", "\xEF\xBB\xBFkey \r\n");
  for (const char* script : {"(echo pw; echo key) | $ENC -p -P", "$ENC pw"})
    EXPECT_TRUE(shell(script).out.ends_with(" AESBrB6aW8fhpbccA6713CSVw==\n")) << script;
}

TEST_F(PasswordTools, UpdateKeepsOtherLinesOwnerModeAndLink) {
  folder.write("conf", "auth_file = 'link'\n[databases]\napp = host=127.0.0.1\n");
  folder.write("list", "\xEF\xBB\xBF\"u\" \"old\"\r\n# note\r\nu:old\r\nuu:x \r\nbroken");
  const Output before = shell("ln -s list link; chmod 640 list; stat -c %u:%g:%a list");
  EXPECT_EQ(
      shell("$MD5 -m -f conf -u u pw; $ENC -K key -m -f conf -u v pw; stat -c %u:%g:%a list").out,
      before.out);
  EXPECT_EQ(read_file(folder.path("list")),
            "\xEF\xBB\xBF\"u\" \"md5b350798a23d7544eb353a6f8dca231c2\"\r\n# note\r\n"
            "u:md5b350798a23d7544eb353a6f8dca231c2\r\nuu:x \r\nbroken\r\n"
            "v:AESBrB6aW8fhpbccA6713CSVw==\r\n");
}

TEST_F(PasswordTools, ConcurrentUpdatesOfANewFile) {
  EXPECT_EQ(shell("for i in $(seq 12); do $MD5 -m -f conf -u u$i pw & done; wait; "
                  "wc -l < pool_passwd; stat -c %a pool_passwd*")
                .out,
            "12\n600\n");
}

TEST_F(PasswordTools, ErrorsLeaveTheFileAlone) {
  folder.write("pool_passwd", "ann:pw\n");
  const char* const rows[][2] = {{"", "Usage"},
                                 {"two words", "Usage"},
                                 {"''", "empty password"},
                                 {"-K '' pw", "key not provided"},
                                 {"-k none pw", "none: No such file"},
                                 {"-i none", "none: No such file"},
                                 {"-f none pw", "No such file"},
                                 {"-u 'a\nb' pw", "line break"},
                                 {"-u a:b pw", "needs quotes"}};
  for (const auto& [arguments, cause] : rows) {
    const Output output = shell(std::string("$ENC -m -f conf ") + arguments);
    EXPECT_EQ(output.code, 1) << arguments;
    EXPECT_PRED_FORMAT2(testing::IsSubstring, cause, output.out);
  }
  EXPECT_EQ(read_file(folder.path("pool_passwd")), "ann:pw\n");
}

} // namespace
} // namespace weir::test

# These tests need Chromium.
real_server_tests()

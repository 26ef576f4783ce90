# SPDX-License-Identifier: MIT
proto_tests = \
	tests/proto/check_docs \
	tests/proto/check_input \
	tests/proto/check_line \
	tests/proto/check_name \
	tests/proto/check_reply \
	tests/proto/check_request \
	tests/proto/check_secrets \
	tests/proto/check_trusted_file \
	tests/proto/check_url_text \
	tests/proto/check_user_socket
check_PROGRAMS += $(proto_tests)
TESTS += $(proto_tests)

tests_proto_check_docs_SOURCES = tests/proto/check_docs.c
tests_proto_check_docs_LDADD = proto/libproto.a $(CHECK_LIBS)

tests_proto_check_input_LDADD = common/libcommon.a proto/libproto.a $(CHECK_LIBS)

tests_proto_check_line_SOURCES = tests/proto/check_line.c
tests_proto_check_line_LDADD = proto/libproto.a $(CHECK_LIBS)

tests_proto_check_name_SOURCES = tests/proto/check_name.c
tests_proto_check_name_LDADD = proto/libproto.a $(CHECK_LIBS)

tests_proto_check_reply_SOURCES = tests/proto/check_reply.c
tests_proto_check_reply_LDADD = proto/libproto.a $(CHECK_LIBS)

tests_proto_check_secrets_LDADD = common/libcommon.a $(CHECK_LIBS)

tests_proto_check_trusted_file_LDADD = common/libcommon.a proto/libproto.a $(CHECK_LIBS)

tests_proto_check_url_text_LDADD = common/libcommon.a $(CHECK_LIBS)

tests_proto_check_user_socket_LDADD = common/libcommon.a proto/libproto.a $(CHECK_LIBS)

tests_proto_check_request_SOURCES = tests/proto/check_request.c
tests_proto_check_request_LDADD = proto/libproto.a $(CHECK_LIBS)

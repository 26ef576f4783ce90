#!/bin/bash
# SPDX-License-Identifier: MIT
# url.md: TLS.
. ./lib.sh

openssl req -x509 -days 2 -nodes -newkey ed25519 -subj /CN=cache.example.org -keyout key.pem -out cert.pem \
	-addext subjectAltName=DNS:cache.example.org 2>/dev/null
sh start-redis 0 --tls-port 6380 --tls-cert-file cert.pem --tls-key-file key.pem --tls-ca-cert-file cert.pem \
	--tls-auth-clients optional --requirepass SECRET

# try LABEL SCHEME PARAMETERS
try()
{
	REDMUTEX_URL="$2://:SECRET@127.0.0.1:6380?$3" status "$1" redmutex run deploy true
}

name=tls_server_name=cache.example.org
try "an unknown authority" rediss $name
try "another name" rediss tls_ca=cert.pem
try "tls_ca" rediss "$name&tls_ca=cert.pem"
try "a client certificate" valkeys "$name&tls_ca=cert.pem&tls_cert=cert.pem&tls_key=key.pem"
try "tls_verify" rediss tls_verify=no
try "as in redis-py" rediss ssl_cert_reqs=none
SSL_CERT_FILE=$PWD/cert.pem try "SSL_CERT_FILE" rediss $name

//! Explains why the TLS library has refused a certificate, and what to do about it. The library is stricter than the
//! one in the `nomad` command.

/// Each pair has a part of the library's message and the advice for it. The library hides most reasons in an opaque
/// error, so only the message shows them. In the advice, `{}` is replaced with `NOMAD` or `CONSUL`.
const ADVICE: [(&str, &str); 9] = [
    (
        "CaUsedAsEndEntity",
        "the server's certificate is marked as an authority, as a self-signed one from openssl is by default; issue it \
         again with basicConstraints=CA:FALSE, or with `nomad tls cert create -server`",
    ),
    (
        "UnsupportedCertVersion",
        "the certificate has X.509 version 1, and only version 3 is supported; issue it again with an extension such \
         as extendedKeyUsage, or with `nomad tls cert create`",
    ),
    (
        "UnsupportedSignatureAlgorithm",
        "a certificate is signed in a way that is not supported, such as with P-521 or SHA-1; issue it again with \
         SHA-256, from an authority whose key is P-256, P-384, Ed25519 or RSA",
    ),
    (
        "failed to parse private key",
        "the key is of a kind that is not supported, such as P-521; use P-256, P-384, Ed25519, or RSA with at least \
         2048 bits",
    ),
    (
        "HandshakeFailure",
        "the server has ended the TLS handshake; either it wants a client certificate, or its key is of a kind that is \
         not supported, such as P-521, and must be replaced with P-256, P-384, Ed25519 or RSA",
    ),
    ("UnknownIssuer", "no trusted authority has signed the server's certificate; put that authority in {}_CACERT"),
    ("BadSignature", "the server's certificate is from another authority of the same name; check {}_CACERT"),
    (
        "not valid for name",
        "the server's certificate is for another name; set {}_TLS_SERVER_NAME to one of its alternative names",
    ),
    ("certificate expired", "the server's certificate has expired; renew it, or check this machine's clock"),
];

/// Returns the reason and the remedy for an error of the TLS library. `prefix` is the first word in the names of the
/// environment variables, which is `NOMAD` or `CONSUL`.
pub fn advice_on(error: &str, prefix: &str) -> Option<String> {
    ADVICE.iter().find(|(words, _)| error.contains(words)).map(|(_, advice)| advice.replace("{}", prefix))
}

#[cfg(test)]
mod tests {
    use super::advice_on;

    #[test]
    fn each_refusal_gets_its_remedy() {
        for (error, remedy) in [
            ("invalid peer certificate: Other(OtherError(CaUsedAsEndEntity))", "CA:FALSE"),
            ("invalid peer certificate: UnsupportedSignatureAlgorithmForPublicKeyContext { .. }", "P-256"),
            (&rustls::Error::AlertReceived(rustls::AlertDescription::HandshakeFailure).to_string(), "P-256"),
            (&rustls::Error::from(rustls::CertificateError::UnknownIssuer).to_string(), "CONSUL_CACERT"),
        ] {
            assert!(advice_on(error, "CONSUL").is_some_and(|advice| advice.contains(remedy)), "{error}");
        }
        assert_eq!(advice_on("Connection refused", "NOMAD"), None);
    }
}

/** A peer's certificate, verified against a trusted authority. */
export interface PeerCertificate {
  readonly commonName: string | undefined
  /** Subject alternative names of type URI, such as SPIFFE ids; in the order of the certificate, like the others. */
  readonly uris: readonly string[]
  readonly dnsNames: readonly string[]
  readonly emails: readonly string[]
  /** SHA-256 of the whole certificate, pairs of hexadecimal digits with colons. */
  readonly fingerprint256: string
}

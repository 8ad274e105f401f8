import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

export const certificateFile = (name) =>
  fileURLToPath(new URL(`../host/certificates/${name}`, import.meta.url))
export const pem = (name) => readFileSync(certificateFile(name), 'utf8')

/** The files of a server on 127.0.0.1 whose certificate comes from a private authority. */
export const SERVER_FILES = {
  ca: certificateFile('ca.crt'),
  cert: certificateFile('server.crt'),
  key: certificateFile('server.key'),
}

/** The option `tls` of a client of such a server. */
export const CLIENT_TLS = { ca: pem('ca.crt') }

/** Settings of Redis that add a TLS port. */
export function redisTlsSettings(port: number) {
  const { ca, cert, key } = SERVER_FILES
  const settings = { port, 'cert-file': cert, 'key-file': key, 'ca-cert-file': ca, 'auth-clients': 'no' }
  return Object.entries(settings).flatMap(([name, value]) => [`--tls-${name}`, String(value)])
}

// fenbu over TLS, with the worthless certificates of the tests.
import { readFileSync } from 'node:fs'
import * as fenbu from './fenbu.js'

const pem = (name) =>
  readFileSync(new URL(`../../../test/platform/host/certificates/${name}`, import.meta.url), 'utf8')

export function serve() {
  return fenbu.serve({ tls: { cert: pem('server.crt'), key: pem('server.key') } })
}

export function dial(port) {
  return fenbu.dial(port, { tls: { ca: pem('ca.crt') } })
}

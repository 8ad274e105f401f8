import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** Writes `NAME.crt` and `NAME.key` of a new certificate authority into a folder. */
export function createAuthority(folder, name) {
  return request(folder, name, '')
}

/** Writes `NAME.crt` and `NAME.key`, signed by an authority of the folder. `altNames` is like `IP:127.0.0.1,DNS:a`. */
export function issueCertificate(folder, authority, name, altNames, purposes = undefined) {
  const usage = purposes ? ` -addext extendedKeyUsage=${purposes}` : ''
  const extensions = `-addext subjectAltName=${altNames} -addext basicConstraints=CA:FALSE${usage}`
  return request(folder, name, `${extensions} -CA ${authority}.crt -CAkey ${authority}.key`)
}

function request(folder, name, more) {
  const key = '-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes'
  const args = `req -x509 -days 2 ${key} -subj /CN=${name} -keyout ${name}.key -out ${name}.crt ${more}`
  return promisify(execFile)('openssl', args.trim().split(' '), { cwd: folder })
}

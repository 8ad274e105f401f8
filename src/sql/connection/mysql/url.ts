import { shown } from '../../../platform/base/index.ts'
import { readKeyFile } from '../../../platform/config/shared.ts'
import { engineUrl, invalidEngineUrl } from '../../../platform/engines/index.ts'
import { checkKeyMaterial, type MaterialNames, materialNames } from '../../../platform/host/index.ts'

interface MysqlTls {
  readonly rejectUnauthorized: boolean
  readonly verifyIdentity: boolean
  readonly ca?: string
  readonly cert?: string
  readonly key?: string
}

/** A MySQL or MariaDB URL, with the standard parameters that `mysql2` ignores translated for it. */
export interface MysqlUrl {
  /** The URL without the translated parameters; `mysql2` reads the rest as its own options. */
  readonly uri: string
  readonly ssl: MysqlTls | undefined
  /** True for `ssl-mode=PREFERRED`: a server without TLS is accepted. */
  readonly isTlsOptional: boolean
}

type TlsMode = 'off' | 'optional' | 'unverified' | 'authority' | 'identity'

/** Values of `ssl-mode` in MySQL's clients and of `sslMode` in MariaDB's, without case, `-` and `_`. */
const TLS_MODES: ReadonlyMap<string, TlsMode> = new Map([
  ['disabled', 'off'],
  ['disable', 'off'],
  ['preferred', 'optional'],
  ['required', 'unverified'],
  ['require', 'unverified'],
  ['trust', 'unverified'],
  ['verifyca', 'authority'],
  ['verifyidentity', 'identity'],
  ['verifyfull', 'identity'],
])

/** Throws `ENGINE_URL_INVALID` and `HOST_TLS_INVALID`. */
export function parseMysqlUrl(given: string): MysqlUrl {
  const text = engineUrl(given)
  if (!URL.canParse(text))
    throw invalidEngineUrl(
      text,
      'invalid host or port; write mysql://user:password@host:3306/database, with one host',
    )
  const url = new URL(text)
  if (url.searchParams.getAll('resetOnRelease').some(isOn))
    throw invalidEngineUrl(
      text,
      "resetOnRelease would clear the time zone, autocommit and time limits of fenbu's sessions; remove it, and give it as an option to the pools of your own that need it",
    )
  for (const [name, part] of [
    ['user', 'username'],
    ['password', 'password'],
  ] as const) {
    const value = take(url, name)
    if (value !== undefined && url[part] === '') url[part] = encodeURIComponent(value)
  }
  const charset = url.searchParams.getAll('charset').at(-1)
  if (charset !== undefined) url.searchParams.set('charset', withFourBytes(charset))
  const socket = take(url, 'socket')
  if (socket !== undefined) url.searchParams.set('socketPath', socket.replace(/^\((.*)\)$/, '$1'))
  const { files, names } = tlsFiles(url)
  const implied = prismaTlsMode(url)
  const byFiles = files.ca !== undefined ? 'authority' : files.cert !== undefined ? 'unverified' : implied
  const mode = tlsMode(url) ?? byFiles
  if (mode === 'off') checkDriverTls(url)
  else checkKeyMaterial(files, names)
  const verifyIdentity = mode === 'identity'
  const rejectUnauthorized = verifyIdentity || mode === 'authority'
  return {
    uri: url.href,
    ssl: mode === 'off' ? undefined : { rejectUnauthorized, verifyIdentity, ...files },
    isTlsOptional: mode === 'optional',
  }
}

/** True if the driver would refuse a server without TLS. Throws like `parseMysqlUrl`. */
export function mysqlRequiresTls(url: string): boolean {
  const { uri, ssl, isTlsOptional } = parseMysqlUrl(url)
  if (ssl !== undefined) return !isTlsOptional

  return isOn(new URL(uri).searchParams.get('ssl') ?? '')
}

/** MySQL's `utf8` has three bytes, so a connection with it turns an emoji into `?`. Three of its collations have no counterpart. */
function withFourBytes(charset: string): string {
  return charset.replace(/^utf8(?:mb3)?(?:_(?:tolower|general50|general_mysql500)_ci$|(?=_|$))/i, 'utf8mb4')
}

/** mysql2 reads the value of its own parameters as JSON, or else as text. */
function isOn(value: string): boolean {
  try {
    return Boolean(JSON.parse(value))
  } catch {
    return value !== ''
  }
}

function tlsMode(url: URL): TlsMode | undefined {
  // Any other value of `ssl` is a profile name or JSON of mysql2, and stays in the URL.
  const flag = /^(?:true|false)$/.test(url.searchParams.get('ssl') ?? '')
    ? take(url, 'ssl')
    : take(url, 'usessl')
  const name = take(url, 'sslmode')
  if (name === undefined) return flag === undefined ? undefined : flag === 'false' ? 'off' : 'identity'
  const mode = TLS_MODES.get(folded(name))
  if (mode !== undefined) return mode
  const allowed = 'DISABLED, PREFERRED, REQUIRED, VERIFY_CA, VERIFY_IDENTITY'
  throw invalidEngineUrl(url.href, `ssl-mode is ${shown(name)}; allowed: ${allowed}`)
}

/** Prisma's `sslaccept` turns on TLS. It counts only if no other parameter configures TLS. */
function prismaTlsMode(url: URL): TlsMode {
  const accept = take(url, 'sslaccept')
  if (accept === undefined || url.searchParams.has('ssl')) return 'off'
  return accept === 'accept_invalid_certs' ? 'unverified' : 'identity'
}

/** Reads the files of the URL. Their names for messages have the URL's own spelling of each parameter. */
function tlsFiles(url: URL): { files: Pick<MysqlTls, 'ca' | 'cert' | 'key'>; names: MaterialNames } {
  const files: { ca?: string; cert?: string; key?: string } = {}
  const names = { ca: 'ssl-ca', cert: 'ssl-cert', key: 'ssl-key' }
  for (const part of ['ca', 'cert', 'key'] as const) {
    const parameter = [...url.searchParams.keys()].find((each) => folded(each) === `ssl${part}`)
    if (parameter === undefined) continue
    const file = readKeyFile(parameter, take(url, `ssl${part}`)!, (why) => invalidEngineUrl(url.href, why))
    files[part] = file.text
    names[part] = file.name
  }
  return { files, names }
}

/** Checks the authorities in mysql2's own `ssl={"ca":…}`. Its other fields have forms that only the driver knows. */
function checkDriverTls(url: URL): void {
  let ssl: { readonly ca?: unknown } | null
  try {
    ssl = JSON.parse(url.searchParams.get('ssl') ?? 'null')
  } catch {
    // The name of a profile, which the driver checks.
    return
  }
  checkKeyMaterial({ ca: ssl?.ca ?? undefined }, materialNames('ssl.'))
}

/** Removes a query parameter in any of its spellings (`ssl-mode`, `ssl_mode`, `sslMode`) and returns its value. */
function take(url: URL, name: string): string | undefined {
  const [key, value] = [...url.searchParams].find(([each]) => folded(each) === name) ?? []
  if (key !== undefined) url.searchParams.delete(key)
  return value
}

function folded(name: string): string {
  return name.toLowerCase().replace(/[-_]/g, '')
}

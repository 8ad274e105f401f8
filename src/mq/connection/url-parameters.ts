import { createPrivateKey } from 'node:crypto'
import { invalidOption, optionError, shown, shownError, TIMER_MS_MAX } from '../../platform/base/index.ts'
import { readKeyFile } from '../../platform/config/shared.ts'
import { checkKeyMaterial, type TlsOptions, type TlsVerification } from '../../platform/host/index.ts'
import { FRAME_BYTES_MIN } from '../../protocols/amqp/index.ts'

export type AuthMechanism = 'PLAIN' | 'AMQPLAIN' | 'EXTERNAL'

/** Settings from the query of an AMQP URL, as RabbitMQ's "URI Query Parameters" defines them. */
export interface UrlParameters {
  readonly heartbeatSeconds: number | undefined
  readonly connectTimeoutMs: number | undefined
  readonly channelMax: number | undefined
  readonly frameMax: number | undefined
  /** SASL mechanisms in order of preference; empty if the URL names none. */
  readonly mechanisms: readonly AuthMechanism[]
  /** Undefined if the URL has no TLS parameter. */
  readonly tls: UrlTls | undefined
}

export interface UrlTls {
  readonly caFile: string | undefined
  readonly certFile: string | undefined
  readonly keyFile: string | undefined
  readonly keyPassword: string | undefined
  readonly serverName: string | undefined
  readonly verification: TlsVerification
}

const WHERE = 'mq: url'
const MECHANISMS: readonly AuthMechanism[] = ['PLAIN', 'AMQPLAIN', 'EXTERNAL']
/** amqplib's spellings. */
const ALIASES = new Map([
  ['channelMax', 'channel_max'],
  ['frameMax', 'frame_max'],
])
/** The last three configure Erlang's TLS library and have no effect on Node's. */
const TLS_NAMES = [
  'cacertfile',
  'certfile',
  'keyfile',
  'password',
  'verify',
  'server_name_indication',
  'depth',
  'fail_if_no_peer_cert',
  'customize_hostname_check',
]
/** `locale` (amqplib, pika) has no effect: brokers offer only `en_US`. */
const NAMES = [
  'heartbeat',
  'connection_timeout',
  'channel_max',
  'frame_max',
  'auth_mechanism',
  'locale',
  ...TLS_NAMES,
]

/** Takes the decoded `[name, value]` pairs of the query. Reads no file. Throws `OPTION_…`. */
export function parseUrlParameters(pairs: readonly (readonly [string, string])[]): UrlParameters {
  const values = new Map(pairs.map(([name, value]) => [ALIASES.get(name) ?? name, value]))
  const unknown = [...values.keys()].find((name) => !NAMES.includes(name))
  if (unknown !== undefined) {
    // The rest of a password with an unescaped `&` looks like a parameter.
    const name = values.has('password') ? '(write an & in the password as %26)' : shown(unknown)
    throw optionError('OPTION_INVALID', `${WHERE}: unknown parameter ${name}; use ${NAMES.join(', ')}`)
  }
  const timeoutMs = integer(values, 'connection_timeout', 1, TIMER_MS_MAX)
  return {
    heartbeatSeconds: integer(values, 'heartbeat', 1, 0xffff),
    connectTimeoutMs: timeoutMs === 0 ? TIMER_MS_MAX : timeoutMs,
    channelMax: integer(values, 'channel_max', 2, 0xffff),
    frameMax: integer(values, 'frame_max', FRAME_BYTES_MIN, 0xffff_ffff),
    mechanisms: pairs.filter(([name]) => name === 'auth_mechanism').map(([, value]) => mechanismOf(value)),
    tls: TLS_NAMES.some((name) => values.has(name)) ? tlsOf(values) : undefined,
  }
}

/** Reads and checks the files that the URL names. Throws `OPTION_INVALID` and `HOST_TLS_INVALID`. */
export function loadUrlTls({ caFile, certFile, keyFile, keyPassword, serverName }: UrlTls): TlsOptions {
  const ca = readPem('cacertfile', caFile)
  const cert = readPem('certfile', certFile)
  // As in Erlang, the certificate's file may hold the key too.
  const key = readPem('keyfile', keyFile) ?? cert
  const files = {
    ...(ca && { ca: ca.text }),
    ...(cert && { cert: cert.text }),
    ...(key && { key: decrypted(key.text, keyPassword) }),
  }
  checkKeyMaterial(files, { ca: ca?.name ?? '', cert: cert?.name ?? '', key: key?.name ?? '' })
  return { ...files, ...(serverName !== undefined && { serverName }) }
}

/** In each of these parameters 0 means that the client sets no limit. */
function integer(
  values: ReadonlyMap<string, string>,
  name: string,
  min: number,
  max: number,
): number | undefined {
  const text = values.get(name)
  if (text === undefined) return undefined
  const value = /^(?:\d+|0x[\da-f]+)$/i.test(text) ? Number(text) : Number.NaN
  if (value === 0 || (value >= min && value <= max)) return value
  throw invalidOption(WHERE, name, text, `0, or an integer from ${min} to ${max}`)
}

function mechanismOf(text: string): AuthMechanism {
  const name = text.replace(/^amqp_auth_mechanisms:/, '').toUpperCase()
  const mechanism = MECHANISMS.find((one) => one === name)
  if (mechanism === undefined)
    throw invalidOption(WHERE, 'auth_mechanism', text, 'plain, amqplain or external')
  return mechanism
}

function tlsOf(values: ReadonlyMap<string, string>): UrlTls {
  const verify = values.get('verify') ?? 'verify_peer'
  if (verify !== 'verify_peer' && verify !== 'verify_none')
    throw invalidOption(WHERE, 'verify', verify, 'verify_peer or verify_none')
  const serverName = values.get('server_name_indication')
  // As in Erlang, `disable` also turns off the check of the host name.
  const isNameless = serverName === 'disable'
  return {
    caFile: values.get('cacertfile'),
    certFile: values.get('certfile'),
    keyFile: values.get('keyfile'),
    keyPassword: values.get('password'),
    serverName: isNameless ? undefined : serverName,
    verification: verify === 'verify_none' ? 'none' : isNameless ? 'chain' : 'full',
  }
}

function readPem(parameter: string, path: string | undefined): ReturnType<typeof readKeyFile> | undefined {
  if (path === undefined) return undefined
  return readKeyFile(parameter, path, (why) => optionError('OPTION_INVALID', `${WHERE}: ${why}`))
}

function decrypted(key: string, passphrase: string | undefined): string {
  if (passphrase === undefined || !key.includes('ENCRYPTED')) return key
  try {
    return createPrivateKey({ key, passphrase }).export({ type: 'pkcs8', format: 'pem' }).toString()
  } catch (cause) {
    throw optionError(
      'OPTION_INVALID',
      `${WHERE}: keyfile cannot be decrypted with the parameter password: ${shownError(cause)}`,
    )
  }
}

import { FENBU_PORT_DEFAULT, isFenbuError, withoutCredentials } from '../base/index.ts'
import {
  type Address,
  causesOf,
  TLS_FAULTS,
  type TlsFault,
  type TlsOptions,
  tlsFaultOf,
} from '../host/index.ts'
import { parseHosts } from './hosts.ts'
import { grpcAddressOf, NACOS_PORT_DEFAULT } from './nacos/ports.ts'
import { sqlLoginFaultOf, sqlLoginRefusalOf } from './sql-errors.ts'
import { probeTls } from './tls-probe.ts'

/** The reason why a server does not let a command in, and the remedy in the terms of the command line. */
export interface AccessProblem {
  readonly what: string
  readonly todo: string
}

/** The URL that a command connects to, and the files of its `--tls-…` flags. */
export interface AccessTarget {
  readonly url: string
  readonly tls: TlsOptions | undefined
}

const TLS_TODO: Readonly<Record<TlsFault, string>> = {
  untrusted: 'pass the authority that signed it as --tls-ca, or in the TLS parameters of a database URL',
  expired: 'renew it, or correct the clock of this machine',
  'wrong-name': 'use a name of the certificate in the URL, or issue one for this name',
  'client-certificate': 'pass one that it trusts as --tls-cert and --tls-key',
  'tls-required':
    "pass --tls-ca, and use the URL's TLS scheme or parameters if it has any, such as rediss://",
  'tls-unsupported':
    "leave out the --tls-… flags and the URL's TLS scheme or parameters, or use its TLS port",
}

const NO_PASSWORD: AccessProblem = {
  what: 'the server requires a user and a password',
  todo: 'put user:password@ into the URL',
}
const WRONG_PASSWORD: AccessProblem = {
  what: 'the server rejects the user or the password',
  todo: 'correct them, or put user:password@ into the URL if it has none',
}
const UNCHECKED_PASSWORD: AccessProblem = {
  what: 'the server rejects the user or the password, or needs TLS to check them',
  todo: 'correct them, or add ssl-mode=REQUIRED to the URL if they are right',
}
const PLAIN_LOGIN_PORT: AccessProblem = {
  what: 'the HTTP port, which takes the login, has no TLS',
  todo: 'set server.ssl.enabled on the servers',
}
const WRONG_TOKEN: AccessProblem = {
  what: 'the token is missing, unknown or not permitted',
  todo: 'put a valid one into the URL: consul://token@host',
}
const WRONG_SECRET: AccessProblem = {
  what: 'the secret or the certificate name is missing, or is not that of the server',
  todo: 'give both sides the same --users, --cluster-secret-file, --admin-secret-file or --cluster-certificate-name',
}

/** Refusals by `code: message` of an error or of one of its causes. Most engines have no code for them. Those of databases are in `sql-errors.ts`. */
const REFUSALS: readonly (readonly [RegExp, AccessProblem])[] = [
  // fenbu and ZooKeeper.
  [/^COORDINATION_SASL_REQUIRED:/, NO_PASSWORD],
  [/^(?:COORDINATION|KV)_AUTH_FAILED:/, WRONG_PASSWORD],
  [/^CLUSTER_UNAUTHENTICATED:/, WRONG_SECRET],
  // AMQP, the management API and Eureka.
  [/^MQ_ACCESS_REFUSED:.* Login was refused/, WRONG_PASSWORD],
  [/^CLI_MANAGEMENT_FAILED:.*: 401 |^ENGINE_REFUSED:.*\(HTTP status 401\)$/s, WRONG_PASSWORD],
  // Redis and etcd.
  [/^ENGINE_REFUSED:.*: (?:NOAUTH |etcdserver: user name is empty)/, NO_PASSWORD],
  [/^ENGINE_REFUSED:.*: (?:WRONGPASS |etcdserver: authentication failed)/, WRONG_PASSWORD],
  // Nacos.
  [/^ENGINE_REFUSED: nacos:\S* requires a login: /i, NO_PASSWORD],
  [/^ENGINE_REFUSED: nacos:\S* refuses the login: /i, WRONG_PASSWORD],
  [/^ENGINE_REFUSED: nacos:\S* has no TLS at its HTTP port /i, PLAIN_LOGIN_PORT],
  [/^ENGINE_UNREACHABLE: nacos:.* host and port requires TLS/is, tlsProblem('tls-required')],
  // Consul.
  [/^ENGINE_REFUSED: consul:.*\(HTTP status 403\)$/s, WRONG_TOKEN],
  [/^ENGINE_REFUSED:.*an HTTP request to an HTTPS server/, tlsProblem('tls-required')],
]

/** Refused logins for which a command has no advice: a virtual host, and the database or slot map of Redis. */
const OTHER_REFUSALS =
  /^MQ_(?:ACCESS_REFUSED|NOT_ALLOWED|INVALID_PATH):|^: (?:WRONGPASS|NOAUTH|ERR DB index) /

/** The codes of a server that has hung up or stayed silent. */
const NO_ANSWER =
  /_(?:UNREACHABLE|UNAVAILABLE|REQUEST_TIMEOUT|CONNECT_(?:FAILED|TIMEOUT)|CONNECTION_LOS[ST]|MANAGEMENT_FAILED)$|^CLUSTER_UNKNOWN$/

/** Default ports of the schemes whose TLS begins with the connection. A database negotiates it, and reports a mismatch. */
const PORTS: Readonly<Record<string, number>> = {
  fenbu: FENBU_PORT_DEFAULT,
  zookeeper: 2181,
  amqp: 5672,
  amqps: 5671,
  redis: 6379,
  rediss: 6379,
  valkey: 6379,
  valkeys: 6379,
  etcd: 2379,
  consul: 8500,
  eureka: 8761,
  nacos: NACOS_PORT_DEFAULT,
  http: 80,
  https: 443,
}

/** The cause of an error whose TLS fault a probe has found. */
export class ProbedTlsFault extends Error {
  readonly fault: TlsFault

  constructor(fault: TlsFault) {
    super(TLS_FAULTS[fault].what)
    this.fault = fault
  }
}

/** The certificate or the credentials that caused an error, if the error or one of its causes shows that. */
export function accessProblemOf(error: unknown): AccessProblem | undefined {
  // The error of a called method may be about the provider's own engines.
  if (isFenbuError(error) && error.code.startsWith('RPC_') && error.code !== 'RPC_UNREACHABLE')
    return undefined
  const fault = causesOf(error).find((cause) => cause instanceof ProbedTlsFault)?.fault ?? tlsFaultOf(error)
  if (fault !== undefined) return tlsProblem(fault)

  const login = causesOf(error).map(sqlLoginFaultOf).find(Boolean)
  if (login === 'no-password') return NO_PASSWORD
  if (login === 'wrong-password') return WRONG_PASSWORD
  if (login === 'unchecked-password') return UNCHECKED_PASSWORD
  if (login !== undefined) return tlsProblem(login)

  const texts = causesOf(error).map(({ code = '', message }) => `${code}: ${message}`)
  return REFUSALS.find(([pattern]) => texts.some((text) => pattern.test(text)))?.[1]
}

/**
 * Tells whether an engine has refused a connection for a reason that lasts until an operator acts: a wrong
 * password, role, database or certificate. The result differs for each kind of refusal.
 */
export function loginRefusalOf(error: unknown): string | undefined {
  const problem = accessProblemOf(error)
  // Consul gives the same status to a valid token that lacks one permission.
  if (problem === WRONG_TOKEN && !String(error).includes('ACL not found')) return undefined
  if (problem !== undefined) return problem.what

  return causesOf(error)
    .map(
      (cause) =>
        sqlLoginRefusalOf(cause) ?? OTHER_REFUSALS.exec(`${cause.code ?? ''}: ${cause.message}`)?.[0],
    )
    .find(Boolean)
}

/** Like `accessProblemOf`. If the server gave no answer, it also probes whether TLS is the reason. */
export async function findAccessProblem(
  error: unknown,
  target?: AccessTarget,
): Promise<AccessProblem | undefined> {
  const known = accessProblemOf(error)
  const gaveNoAnswer = causesOf(error).some((cause) => isFenbuError(cause) && NO_ANSWER.test(cause.code))
  if (known !== undefined || target === undefined || !gaveNoAnswer) return known

  const { hosts, tls } = serversOf(target)
  const found = await Promise.all(hosts.map((host) => probeTls(host, tls)))
  const fault = found.find((each) => each !== undefined)
  return fault && tlsProblem(fault)
}

/** The servers to probe, and the TLS that the command uses with them. There are none for a database or an invalid URL. */
export function serversOf({ url, tls }: AccessTarget): {
  readonly hosts: readonly Address[]
  readonly tls: TlsOptions | undefined
} {
  const scheme = partsOf(url).scheme
  // The parameters of a broker or Redis URL can have TLS settings of their own, which the probe would lack.
  const hasOwnTls = /^(?:amqps|fenbu)$/.test(scheme) ? url.includes('?') : /[?&]tls=/.test(url)
  const hosts = hasOwnTls ? [] : addressesOf(url)
  if (hosts.length === 0) return { hosts, tls }

  const isAlwaysPlain = /^(?:redis|valkey|http)$/.test(scheme)
  const isAlwaysSecure = /^(?:amqp|redis|valkey|http)s$/.test(scheme)
  return {
    hosts: scheme === 'nacos' ? hosts.map(grpcAddressOf) : hosts,
    tls: isAlwaysPlain ? undefined : (tls ?? (isAlwaysSecure ? {} : undefined)),
  }
}

/** The hosts of a URL, each with its port or the default one. There are none for a database or an invalid URL. */
export function addressesOf(url: string): readonly Address[] {
  const { scheme, hosts } = partsOf(url)
  try {
    return Object.hasOwn(PORTS, scheme) ? parseHosts(hosts, PORTS[scheme]) : []
  } catch (error) {
    if (!isFenbuError(error, 'HOST_ADDRESS_INVALID')) throw error
    return []
  }
}

function partsOf(url: string): { readonly scheme: string; readonly hosts: string } {
  const [, name = 'fenbu', hosts = ''] = /^(?:(\w+):\/\/)?([^/?]*)/.exec(withoutCredentials(url)) ?? []
  return { scheme: name.toLowerCase(), hosts }
}

function tlsProblem(fault: TlsFault): AccessProblem {
  return { what: TLS_FAULTS[fault].what, todo: TLS_TODO[fault] }
}

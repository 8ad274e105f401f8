import { connect, isIP, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { runDetached } from '../../async-context/index.ts'
import { onAbort } from '../../base/index.ts'
import { type Address, formatAddress } from '../address.ts'
import { isHangUp, type TlsFault, TlsFaultError, tlsFaultOf } from '../dialling/connect-failure.ts'
import { peerTimers } from '../world.ts'

/** Time limit of a probe, in ms. */
const PROBE_MS = 2_000
/**
 * ZooKeeper's request for its version, in the form of an HTTP request, because etcd hangs up on anything else. Every plain
 * server that fenbu uses answers it, if only with an error.
 */
const PLAIN_REQUEST = 'srvr / HTTP/1.0\r\n\r\n'
/** The first byte of a TLS alert (RFC 8446 §5.1). */
const TLS_ALERT = 21
/** Failed attempts on each host before a client is refused. One address may be many servers, with only one bad certificate. */
const ATTEMPTS_PER_HOST = 3

/** The TLS settings of a client, as far as they decide whether a server accepts it. Undefined without TLS. */
export type ClientTls = { readonly cert?: unknown } | undefined

/**
 * Finds out whether a server hangs up because it and the client disagree about TLS. A hang-up alone does not show that: a
 * proxy without a backend and a server without a quorum hang up too. So the port is tried once with TLS and once without.
 * Neither connection carries credentials or data.
 */
export async function probeTls(
  address: Address,
  tls: ClientTls,
  { timeoutMs = PROBE_MS, signal }: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {},
): Promise<TlsFaultError | undefined> {
  const { host, port } = address
  const limitMs = Math.min(timeoutMs, PROBE_MS)
  const servername = isIP(host) ? {} : { servername: host }
  const [plain, secure] = await Promise.all([
    firstAnswer(() => askPlainly(address), limitMs, signal),
    firstAnswer(() => connectTls({ host, port, ...servername, rejectUnauthorized: false }), limitMs, signal),
  ])

  const fault = faultOf(tls, plain, secure)
  return fault && new TlsFaultError(fault, formatAddress(address))
}

/** `text`: the server has answered in plain text. `tls`: it has completed or refused a handshake. */
type Answer = 'text' | 'tls' | 'wants-certificate' | 'closed' | 'none'

function faultOf(tls: ClientTls, plain: Answer, secure: Answer): TlsFault | undefined {
  const speaksTls = secure === 'tls' || secure === 'wants-certificate'
  // ZooKeeper with `portUnification` speaks both.
  if (tls === undefined) return speaksTls && plain === 'closed' ? 'tls-required' : undefined
  if (plain === 'text' && !speaksTls) return 'tls-unsupported'
  return secure === 'wants-certificate' && tls.cert === undefined ? 'client-certificate' : undefined
}

function askPlainly({ host, port }: Address): Socket {
  const socket = connect(port, host)
  socket.write(PLAIN_REQUEST)
  return socket
}

function firstAnswer(open: () => Socket, limitMs: number, signal: AbortSignal | undefined): Promise<Answer> {
  const socket = runDetached(open)
  return new Promise((resolve) => {
    // In TLS 1.3 the server refuses a missing certificate only after the client has completed the handshake.
    let isSecure = false
    const end = (answer: Answer): void => {
      timer.cancel()
      stopListening()
      socket.destroy()
      resolve(isSecure && answer !== 'wants-certificate' ? 'tls' : answer)
    }
    const timer = peerTimers.after(limitMs, () => end('none'))
    const stopListening = onAbort(signal, () => end('none'))

    socket.on('secureConnect', () => (isSecure = true))
    socket.on('session', () => end('tls'))
    socket.on('data', (bytes: Buffer) => end(bytes[0] === TLS_ALERT ? 'closed' : 'text'))
    socket.on('close', () => end('closed'))
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (tlsFaultOf(error) === 'client-certificate') end('wants-certificate')
      else end(error.code?.includes('_ALERT_') ? 'tls' : 'closed')
    })
  })
}

/**
 * Decides whether the first connection of a client is worth waiting for. It is not if every server has refused the client
 * because of TLS, which lasts until an operator changes a setting. The client keeps trying in turn, but fails its callers.
 */
export class TlsRefusals {
  /** The latest failure that TLS has caused. It explains a timeout better than a later failure of another server. */
  latest: TlsFaultError | undefined
  readonly #hosts: readonly Address[]
  readonly #tls: ClientTls
  readonly #refused: (reason: TlsFaultError) => void
  readonly #stopped = new AbortController()
  /** Consecutive failures that TLS has caused or may have caused. */
  #suspects = 0
  /** Consecutive failures that TLS has caused. */
  #faults = 0
  /** One probe of every server, which lasts for as long as they keep hanging up. */
  #probe: Promise<readonly (TlsFaultError | undefined)[]> | undefined

  constructor(hosts: readonly Address[], tls: ClientTls, refused: (reason: TlsFaultError) => void) {
    this.#hosts = hosts
    this.#tls = tls
    this.#refused = refused
  }

  /** Takes the error of an attempt to connect. The attempts must go to each host in turn. */
  failed(error: unknown): void {
    const { signal } = this.#stopped
    if (signal.aborted) return
    const fault = tlsFaultOf(error)
    if (fault === undefined && !isHangUp(error)) {
      this.#suspects = 0
      this.#faults = 0
      this.#probe = undefined
      return
    }

    this.#suspects++
    this.#faults = fault === undefined ? 0 : this.#faults + 1
    if (fault !== undefined) this.latest = new TlsFaultError(fault, undefined, error)

    const enough = ATTEMPTS_PER_HOST * Math.max(1, this.#hosts.length)
    if (this.latest && this.#faults >= enough) this.#refused(this.latest)
    else if (this.#suspects >= enough) void this.#refuseIfProved(error, signal)
  }

  /** Called when the client has connected or is closed. A later outage is waited for, whatever its cause. */
  stop(): void {
    this.latest = undefined
    this.#stopped.abort()
  }

  async #refuseIfProved(cause: unknown, signal: AbortSignal): Promise<void> {
    this.#probe ??= Promise.all(this.#hosts.map((host) => probeTls(host, this.#tls, { signal })))
    const found = await this.#probe
    const [first] = found
    if (signal.aborted || first === undefined || found.includes(undefined)) return
    this.latest = new TlsFaultError(first.fault, first.server, cause)
    this.#refused(this.latest)
  }
}

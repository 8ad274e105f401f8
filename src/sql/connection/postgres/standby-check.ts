import { Socket, type SocketConnectOpts } from 'node:net'
import { withinTime } from '../../../platform/engines/index.ts'
import { loadPg } from '../drivers.ts'
import type { OwnedSockets } from '../owned-sockets.ts'
import { checkingClient } from './tls-files.ts'
import { parsePostgresUrl, postgresConfig } from './url.ts'

/** Time that the server gets to accept a connection and answer, in ms. */
const CHECK_TIMEOUT_MS = 3_000

/** Checks in progress, by URL and address. Statements that time out together share one, and so one connection slot. */
const checks = new Map<string, Promise<boolean>>()

/**
 * True if the server at `address` says that it has no synchronous standby, and false if it has one or does not answer. The
 * setting is read each time, because a cluster manager changes it without a restart.
 */
export function hasNoSynchronousStandby(
  url: string,
  address: SocketConnectOpts,
  sockets: OwnedSockets | undefined,
): Promise<boolean> {
  const key = JSON.stringify([url, address])
  if (!checks.has(key)) {
    const socket = new PinnedSocket(address)
    sockets?.add(socket)
    const check = withinTime(standbyNames(url, socket), { timeoutMs: CHECK_TIMEOUT_MS, signal: undefined })
      .then(
        (names) => names === '',
        () => false,
      )
      .finally(() => {
        checks.delete(key)
        socket.destroy()
      })
    checks.set(key, check)
  }
  return checks.get(key)!
}

async function standbyNames(url: string, socket: Socket): Promise<unknown> {
  const Client = checkingClient((await loadPg()).Client)
  // Every version of pg 8 takes a socket; its types name only the factory of later ones.
  const stream = socket as unknown as () => Socket
  const client = new Client({ ...(await postgresConfig(parsePostgresUrl(url), Client)), stream })
  client.on('error', () => {})
  await client.connect()
  const { rows } = await client.query('show synchronous_standby_names')
  void client.end()
  return rows[0].synchronous_standby_names
}

/** A socket that ignores the address which the driver asks for. After a failover the host name leads to another server. */
class PinnedSocket extends Socket {
  readonly #address: SocketConnectOpts

  constructor(address: SocketConnectOpts) {
    super()
    this.#address = address
  }

  override connect(): this {
    return super.connect(this.#address)
  }
}

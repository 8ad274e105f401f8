import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { type EventEmitter, once } from 'node:events'
import { createServer } from 'node:net'

/** Below the kernel's range of ephemeral ports. */
export const PORT_MIN = 16_000
const PORT_END = 32_000
/** The program of `docs/guide/mq-availability.md` listens on these, and a test runs it. */
const DOCUMENTED_PORTS = [17_671, 17_672, 17_673]

/**
 * Returns a loopback port that no other test gets, even while its server is starting or down. The UDP port with the
 * same number stays bound as a reservation until this thread ends.
 */
export async function freePort(): Promise<number> {
  return (await freePorts(1))[0] as number
}

/** Returns consecutive ports, each reserved like that of `freePort`. */
export function freePorts(count: number): Promise<number[]> {
  return freePortsAt(Array.from({ length: count }, (_, index) => index))
}

/** Returns a port for each of the ascending offsets, which count from the first port. */
export async function freePortsAt(offsets: readonly number[]): Promise<number[]> {
  for (;;) {
    const first = randomInt(PORT_MIN, PORT_END - (offsets.at(-1) ?? 0) - 1)
    const ports = offsets.map((offset) => first + offset)
    if ((await Promise.all(ports.map(reserve))).every(Boolean)) return ports
  }
}

/** Returns a loopback `host:port` that refuses connections, because no other test gets that port. */
export async function refusedAddress(): Promise<string> {
  return `127.0.0.1:${await freePort()}`
}

async function reserve(port: number): Promise<boolean> {
  if (DOCUMENTED_PORTS.includes(port)) return false
  const reservation = createSocket('udp4').bind(port, '127.0.0.1')
  const isReserved = (await listens(reservation)) && (await isFree(port))
  if (isReserved) reservation.unref()
  else reservation.close()
  return isReserved
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer().listen(port, '127.0.0.1')
  if (!(await listens(server))) return false
  await once(server.close(), 'close')
  return true
}

async function listens(socket: EventEmitter): Promise<boolean> {
  try {
    await once(socket, 'listening')
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false
    throw error
  }
}

import { execFileSync } from 'node:child_process'
import { freePort } from '../../../free-port.ts'
import { BridgedNetwork, ip } from './bridged-network.ts'

/** The hosts of a test's servers, and the network faults between them. */
export interface Hosts {
  /** `host:port` of each server, for the others and for clients in this process. */
  readonly addresses: readonly string[]
  /** `host:port` on which each server listens, if proxies stand at `addresses`. */
  readonly listening?: readonly string[]
  /** The prefix of a server's command line. */
  prefix(server: number): readonly string[]
  /** Packets from one to the other vanish; those in the other direction arrive. */
  cut(from: number, to: number): void
  heal(): void
  /** Before the first start: gives a server a disk of its own in this empty folder, if it can. */
  mount(folder: string): void
  close(): void
}

/** All on loopback, where nothing gets lost. */
export async function loopbackHosts(count: number): Promise<Hosts> {
  const ports = await Promise.all(Array.from({ length: count }, freePort))
  return {
    addresses: ports.map((port) => `127.0.0.1:${port}`),
    prefix: () => [],
    cut: () => {
      throw new Error('nothing is cut on loopback')
    },
    heal: () => undefined,
    mount: () => undefined,
    close: () => undefined,
  }
}

const PORT = 7430
/** Of the disks in memory: what a log leaves free, and some files. */
const DISK_SIZE = '320m'

/** Whether this process may make hosts of its own: it is root, and the kernel lets it. */
export function canMakeHosts(): boolean {
  const name = `fenbu-probe-${process.pid}`
  try {
    ip('netns', 'add', name)
    ip('netns', 'del', name)
    return true
  } catch {
    return false
  }
}

/** Each server on a host of its own: network namespaces on one bridge, and small disks, which go with `close`. */
export function namespaceHosts(count: number): Hosts {
  const unique = `${process.pid % 10_000}${Math.floor(Math.random() * 100)}`
  const subnet = `10.77.${Math.floor(Math.random() * 250)}`
  const name = (server: number): string => `fnb${unique}-${server}`
  const host = (server: number): string => `${subnet}.${server + 1}`
  const network = new BridgedNetwork(`fnb${unique}`)
  const mounts: string[] = []
  try {
    network.open(`${subnet}.254`)
    for (let server = 0; server < count; server++) network.add(name(server), host(server))
  } catch (error) {
    network.close()
    throw error
  }
  return {
    addresses: Array.from({ length: count }, (_, server) => `${host(server)}:${PORT}`),
    prefix: (server) => network.prefix(name(server)),
    cut: (from, to) => network.cut(name(from), name(to)),
    heal: () => network.heal(),
    mount(folder) {
      execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${DISK_SIZE}`, 'fenbu', folder])
      mounts.push(folder)
    },
    close() {
      for (const folder of mounts) execFileSync('umount', [folder])
      network.close()
    },
  }
}

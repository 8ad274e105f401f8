import { execFileSync } from 'node:child_process'
import { freePort } from '../../free-port.ts'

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
  const hub = `fnb${unique}`
  const name = (server: number): string => `${hub}-${server}`
  const host = (server: number): string => `${subnet}.${server + 1}`
  const mounts: string[] = []
  const close = (): void => {
    for (const folder of mounts) execFileSync('umount', [folder])
    for (const each of [hub, ...Array.from({ length: count }, (_, server) => name(server))])
      try {
        ip('netns', 'del', each)
      } catch {
        // It was never made.
      }
  }
  const cuts = new Set<readonly [number, number]>()
  try {
    ip('netns', 'add', hub)
    inside(hub, 'link', 'add', 'bridge', 'type', 'bridge')
    inside(hub, 'link', 'set', 'bridge', 'up')
    const plug = (port: string): void => {
      inside(hub, 'link', 'set', port, 'master', 'bridge')
      inside(hub, 'link', 'set', port, 'up')
    }
    ip('link', 'add', hub, 'type', 'veth', 'peer', 'name', 'tests', 'netns', hub)
    ip('addr', 'add', `${subnet}.254/24`, 'dev', hub)
    ip('link', 'set', hub, 'up')
    plug('tests')
    for (let server = 0; server < count; server++) {
      ip('netns', 'add', name(server))
      ip(
        'link',
        'add',
        'eth',
        'netns',
        name(server),
        'type',
        'veth',
        'peer',
        'name',
        `s${server}`,
        'netns',
        hub,
      )
      plug(`s${server}`)
      inside(name(server), 'addr', 'add', `${host(server)}/24`, 'dev', 'eth')
      inside(name(server), 'link', 'set', 'eth', 'up')
      inside(name(server), 'link', 'set', 'lo', 'up')
    }
  } catch (error) {
    close()
    throw error
  }
  return {
    addresses: Array.from({ length: count }, (_, server) => `${host(server)}:${PORT}`),
    prefix: (server) => ['ip', 'netns', 'exec', name(server)],
    // Gives the sender a neighbour entry with a MAC address that does not exist.
    cut(from, to) {
      cuts.add([from, to])
      inside(
        name(from),
        'neigh',
        'replace',
        host(to),
        'lladdr',
        '02:00:00:00:00:01',
        'dev',
        'eth',
        'nud',
        'permanent',
      )
    },
    heal() {
      for (const [from, to] of cuts) inside(name(from), 'neigh', 'del', host(to), 'dev', 'eth')
      cuts.clear()
    },
    mount(folder) {
      execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${DISK_SIZE}`, 'fenbu', folder])
      mounts.push(folder)
    },
    close,
  }
}

function inside(namespace: string, ...args: readonly string[]): void {
  ip('-n', namespace, ...args)
}

function ip(...args: readonly string[]): void {
  execFileSync('ip', args, { stdio: ['ignore', 'ignore', 'pipe'] })
}

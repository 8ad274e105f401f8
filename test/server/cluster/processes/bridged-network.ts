import { execFileSync } from 'node:child_process'

/** No interface has this MAC address, so packets that are sent to it are dropped. */
const UNUSED_MAC = '02:00:00:00:00:01'

/** Hosts in one /24 subnet without a router. Each is a network namespace with a link to one bridge. It needs root. */
export class BridgedNetwork {
  /** Name of the bridge's own namespace. */
  readonly #hub: string
  readonly #namespaces = new Set<string>()
  readonly #hosts = new Map<string, { readonly address: string; readonly port: string }>()
  /** For each present fault, the function that ends it. */
  readonly #repairs = new Map<string, () => void>()
  #ports = 0

  constructor(hub: string) {
    this.#hub = hub
  }

  /** Creates the bridge, and connects the namespace of this process to it. */
  open(ownAddress: string): void {
    this.#addNamespace(this.#hub)
    ip('-n', this.#hub, 'link', 'add', 'bridge', 'type', 'bridge')
    ip('-n', this.#hub, 'link', 'set', 'bridge', 'up')
    this.#connect([], this.#hub, ownAddress)
  }

  add(name: string, address: string): void {
    this.#addNamespace(name)
    ip('-n', name, 'link', 'set', 'lo', 'up')
    this.#hosts.set(name, { address, port: this.#connect(['-n', name], 'eth', address) })
  }

  /** Disconnects a host for good. Its peers get no FIN and no RST, whatever its processes do afterwards. */
  remove(name: string): void {
    ip('-n', this.#hub, 'link', 'del', this.#hosts.get(name)!.port)
    ip('netns', 'del', name)
    this.#hosts.delete(name)
    this.#namespaces.delete(name)
  }

  /** The prefix of a command line that runs on the host. */
  prefix(name: string): readonly string[] {
    return ['ip', 'netns', 'exec', name]
  }

  /** Drops the packets from one host to the other. Those in the other direction arrive. */
  cut(from: string, to: string): void {
    const neighbour = [this.#hosts.get(to)!.address, 'dev', 'eth']
    ip('-n', from, 'neigh', 'replace', ...neighbour, 'lladdr', UNUSED_MAC, 'nud', 'permanent')
    this.#repairs.set(`cut ${from} ${to}`, () => ip('-n', from, 'neigh', 'del', ...neighbour))
  }

  /** Limits the rate at which a host sends. Packets that would wait for more than 50 ms are dropped. */
  limit(name: string, megabitsPerSecond: number): void {
    const qdisc = (verb: string, ...args: string[]) =>
      execFileSync('tc', ['-n', name, 'qdisc', verb, 'dev', 'eth', 'root', ...args])
    qdisc('replace', 'tbf', 'rate', `${megabitsPerSecond}mbit`, 'burst', '64kb', 'latency', '50ms')
    this.#repairs.set(`limit ${name}`, () => qdisc('del'))
  }

  /** Ends all cuts and limits. */
  heal(): void {
    for (const repair of this.#repairs.values()) repair()
    this.#repairs.clear()
  }

  close(): void {
    for (const name of this.#namespaces) ip('netns', 'del', name)
    this.#namespaces.clear()
  }

  #addNamespace(name: string): void {
    ip('netns', 'add', name)
    this.#namespaces.add(name)
  }

  /** Links the namespace that the options of `ip` select to the bridge. Returns the name of the bridge's port. */
  #connect(options: readonly string[], device: string, address: string): string {
    const port = `port${this.#ports++}`
    ip(...options, 'link', 'add', device, 'type', 'veth', 'peer', 'name', port, 'netns', this.#hub)
    ip('-n', this.#hub, 'link', 'set', port, 'master', 'bridge', 'up')
    ip(...options, 'addr', 'add', `${address}/24`, 'dev', device)
    ip(...options, 'link', 'set', device, 'up')
    return port
  }
}

export function ip(...args: readonly string[]): void {
  execFileSync('ip', args, { stdio: ['ignore', 'ignore', 'pipe'] })
}

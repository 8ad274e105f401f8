import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { askServer, type GroupReport, type NodeReport } from '../../../../src/server/cluster/peers/index.ts'
import { CLI } from '../../../built-package.ts'
import type { Hosts } from './hosts.ts'

/** Long enough for a busy machine. */
const READY_MS = 45_000
const SECRET = 'the secret of servers under test'

/** Servers of one cluster, each a process of its own, as `fenbu server` starts them. */
export class ClusterProcesses {
  readonly places: Hosts
  readonly folder: string
  readonly #flags: readonly string[]
  readonly #children: (ChildProcess | undefined)[] = []
  /** The output of each server besides its ready line, for failure messages. */
  readonly said: string[] = []

  private constructor(places: Hosts, folder: string, flags: readonly string[]) {
    this.#flags = flags
    this.places = places
    this.folder = folder
  }

  static async start(places: Hosts, flags: readonly string[] = []): Promise<ClusterProcesses> {
    const folder = await mkdtemp(join(tmpdir(), 'fenbu-cluster-'))
    await writeFile(join(folder, 'secret'), SECRET)
    const cluster = new ClusterProcesses(places, folder, flags)
    for (let server = 0; server < cluster.count; server++) {
      const disk = dirname(cluster.data(server))
      await mkdir(disk)
      places.mount(disk)
    }
    await Promise.all(places.addresses.map((_, server) => cluster.start(server)))
    return cluster
  }

  get count(): number {
    return this.places.addresses.length
  }

  data(server: number): string {
    return join(this.folder, `disk-${server}`, 'data')
  }

  pid(server: number): number | undefined {
    return this.#children[server]?.pid
  }

  isUp(server: number): boolean {
    return this.#children[server] !== undefined
  }

  /**
   * Resolves at the ready line, which a member prints once it has a majority and has caught up. Rejects if the process exits
   * before, or after `readyMs`.
   */
  async start(server: number, readyMs = READY_MS): Promise<void> {
    const { addresses } = this.places
    const [host = '', port = ''] = (this.places.listening ?? addresses)[server]!.split(':')
    const [command = '', ...args] = [
      ...this.places.prefix(server),
      process.execPath,
      CLI,
      'server',
      ...['--host', host, '--port', port, '--data', this.data(server), '--insecure'],
      ...['--address', addresses[server]!],
      ...['--cluster', addresses.join(), '--cluster-secret-file', join(this.folder, 'secret')],
      ...this.#flags,
    ]
    const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'] })
    this.#children[server] = child
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.said[server] = `${this.said[server] ?? ''}${text}`.slice(-10_000)
    })
    const ended = once(child, 'close').then(() => {
      if (this.#children[server] === child) this.#children[server] = undefined
    })
    const tooLate = sleep(readyMs, 'late', { ref: false })
    const what = await Promise.race([once(child.stdout, 'data'), ended, tooLate])
    if (what === 'late') throw new Error(`server ${server} is not ready: ${await this.story()}`)
    if (this.#children[server] !== child) throw new Error(`server ${server} ended: ${this.said[server]}`)
  }

  signal(server: number, signal: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT' | 'SIGTERM'): void {
    this.#children[server]?.kill(signal)
  }

  async kill(server: number): Promise<void> {
    const child = this.#children[server]
    if (!child) return
    const closed = once(child, 'close')
    child.kill('SIGKILL')
    await closed
    this.#children[server] = undefined
  }

  /** Resolves with true once the server has ended by itself; false if it goes on. */
  async ended(server: number): Promise<boolean> {
    const child = this.#children[server]
    if (!child) return true
    const tooLong = new Promise<false>((resolve) => setTimeout(() => resolve(false), 10_000))
    return await Promise.race([once(child, 'close').then(() => true), tooLong])
  }

  report(server: number): Promise<NodeReport> {
    return this.ask(server, { ask: 'report' })
  }

  ask(server: number, request: Parameters<typeof askServer>[1]): Promise<NodeReport> {
    return askServer(this.places.addresses[server]!, request, { credentials: { secret: SECRET } })
  }

  /** A server's report of one group. Each group has its own leader. */
  async group(server: number, name: string): Promise<GroupReport | undefined> {
    return (await this.report(server)).groups.find((group) => group.name === name)
  }

  /** The leader of the group. It is polled, because a server's log records of elections can lag or be missed. */
  async leader(name: string): Promise<number> {
    for (;;) {
      for (let server = 0; server < this.count; server++) {
        const group = await this.group(server, name).catch(() => undefined)
        if (group?.role === 'leader') return server
      }
      await new Promise((resolve) => setTimeout(resolve, 20))
    }
  }

  /** The status and output of every server, for a test that failed. */
  async story(): Promise<string> {
    const reports = this.places.addresses.map(async (_, server) => {
      const report = await this.report(server).catch((error: unknown) => String(error))
      return `server ${server}: ${JSON.stringify(report)}\n${this.said[server]?.slice(-1_000) ?? ''}`
    })
    return (await Promise.all(reports)).join('\n')
  }

  async close(): Promise<void> {
    for (let server = 0; server < this.count; server++) await this.kill(server)
    this.places.close()
    await rm(this.folder, { recursive: true, force: true })
  }
}

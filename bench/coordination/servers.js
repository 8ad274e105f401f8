import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { freePort } from '../harness/ports.js'

const JARS = '/usr/share/java'
const MAIN = 'org.apache.zookeeper.server.quorum.QuorumPeerMain'
/** Log lines of fenbu that the benchmark's own faults cause. */
const NO_NEWS = /^\S+ (INFO |WARN {2}.* event=(member\.|leader\.|cluster\.problem problem="member ))/

/** The servers of one cluster, each in its own process. */
export class Servers {
  #folder
  #commands
  #processes = []

  constructor(folder, ports, commands) {
    this.#folder = folder
    this.ports = ports
    this.#commands = commands
  }

  async start() {
    for (const place of this.ports.keys()) this.#launch(place)
    await Promise.all(this.ports.map(serving))
    return this
  }

  /** Index of the leader that all others follow. A leader that was frozen reports itself as leader for a moment too. */
  async leader() {
    for (;;) {
      const reports = await Promise.all(this.ports.map((port) => fourLetterWord(port, 'srvr')))
      const place = reports.findIndex((report) => report.includes('Mode: leader'))
      if (place >= 0 && reports.every((report, at) => at === place || report.includes('Mode: follower')))
        return place
    }
  }

  /** Resident memory of the first server, in KiB. Linux only. */
  memoryKib = () => {
    const status = readFileSync(`/proc/${this.#processes[0].pid}/status`, 'utf8')
    return Number(/^VmRSS:\s+(\d+)/m.exec(status)[1])
  }

  process(place) {
    return this.#processes[place]
  }

  snapshotFolder(place) {
    return join(this.#folder, `${this.ports[place]}`, 'coordination/snapshots')
  }

  /** File names of the tree snapshots of a fenbu server. */
  snapshots(place) {
    return readdirSync(this.snapshotFolder(place)).filter((name) => /^\d+\.snapshot$/.test(name))
  }

  /** Of the last change that it has applied; 0 while it does not serve. */
  async zxid(place) {
    const [, zxid] = /^Zxid: (0x[0-9a-f]+)$/m.exec(await fourLetterWord(this.ports[place], 'srvr')) ?? []
    return BigInt(zxid ?? 0)
  }

  signal(place, signal) {
    this.#processes[place].kill(signal)
  }

  /** Resolves once it serves again. */
  async restart(place) {
    const server = this.#processes[place]
    server.kill('SIGCONT')
    if (server.signalCode !== null || server.exitCode !== null) this.#launch(place)
    await serving(this.ports[place])
  }

  async stop() {
    const exited = this.#processes.map((server) => once(server, 'exit'))
    for (const server of this.#processes) server.kill('SIGTERM')
    await Promise.all(exited)
    await rm(this.#folder, { recursive: true, force: true })
  }

  /** It must not outlive a bench that is killed. */
  #launch(place) {
    const server = spawn('/usr/bin/setpriv', ['--pdeathsig', 'KILL', ...this.#commands[place]], {
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    })
    createInterface(server.stderr).on('line', (line) => NO_NEWS.test(line) || console.error(line))
    this.#processes[place] = server
  }
}

/** Starts `count` servers of Debian's ZooKeeper. */
export async function startZooKeeper(count) {
  if (!existsSync(`${JARS}/zookeeper.jar`))
    throw new Error('this bench compares with ZooKeeper: apt-get install zookeeper default-jre-headless')
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-bench-zookeeper-'))
  const ports = await freePorts(count)
  const others = []
  if (count > 1)
    for (const place of ports.keys())
      others.push(`server.${place + 1}=127.0.0.1:${(await freePorts(2)).join(':')}`)
  const names = ['zookeeper', 'zookeeper-jute', 'slf4j-api', 'slf4j-nop', 'snappy-java', 'metrics-core']
  const classpath = names.map((name) => `${JARS}/${name}.jar`).join(':')
  const commands = ports.map((_, place) => {
    const config = join(folder, `${place + 1}`, 'zoo.cfg')
    return ['java', '-Xmx512m', '-cp', classpath, MAIN, config]
  })
  for (const [place, port] of ports.entries()) {
    const data = join(folder, `${place + 1}`)
    await mkdir(data)
    await writeFile(join(data, 'myid'), `${place + 1}`)
    const lines = ['tickTime=2000', 'initLimit=10', 'syncLimit=5', `dataDir=${data}`]
    lines.push(`clientPort=${port}`, 'clientPortAddress=127.0.0.1', ...others)
    lines.push('4lw.commands.whitelist=*', 'admin.enableServer=false', 'maxClientCnxns=0', '')
    await writeFile(join(data, 'zoo.cfg'), lines.join('\n'))
  }
  return await new Servers(folder, ports, commands).start()
}

/** Starts `count` fenbu servers. */
export async function startFenbu(count) {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-bench-'))
  const program = fileURLToPath(new URL('./server.js', import.meta.url))
  const flags = (process.env.FENBU_BENCH_NODE_FLAGS ?? '').split(' ').filter(Boolean)
  const ports = await freePorts(count)
  const members = count > 1 ? ['--cluster', ports.map((port) => `127.0.0.1:${port}`).join()] : []
  // All clients are on this machine.
  const limits = ['--max-connections', '12000', '--max-connections-per-address', '12000']
  const commands = ports.map((port) => [
    ...[process.execPath, ...flags, program, 'server', ...limits],
    ...['--data', join(folder, `${port}`), '--port', `${port}`, ...members],
  ])
  return await new Servers(folder, ports, commands).start()
}

async function freePorts(count) {
  return await Promise.all(Array.from({ length: count }, freePort))
}

async function serving(port) {
  for (let attempt = 0; attempt < 600; attempt++) {
    if (/Mode: (standalone|leader|follower)/.test(await fourLetterWord(port, 'srvr'))) return
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
  throw new Error(`the server at port ${port} did not start`)
}

/** The answer; empty if there is none. */
export function fourLetterWord(port, word) {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port }, () => socket.write(word))
    let text = ''
    socket.setTimeout(1_000, () => socket.destroy())
    socket.on('data', (chunk) => {
      text += chunk
    })
    socket.on('error', () => resolve(text))
    socket.on('close', () => resolve(text))
  })
}

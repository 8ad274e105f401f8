// fenbu and RabbitMQ 4 as processes with folders and ports of their own.
import { spawn, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { freePort } from '../harness/ports.js'
import { publish } from '../harness/published.js'

export const RABBITMQ_VERSION = '4.2.5'

export async function startFenbu() {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-bench-'))
  const program = fileURLToPath(new URL('./server.js', import.meta.url))
  const flags = (process.env.FENBU_BENCH_NODE_FLAGS ?? '').split(' ').filter(Boolean)
  const dist = publish()
  const startedMs = performance.now()
  const node = spawn(process.execPath, [...flags, program, dist, join(folder, 'data')], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const port = Number(/port (\d+)/.exec(await saying(node, 'port'))[1])
  return broker('fenbu', port, node.pid, performance.now() - startedMs, async () => {
    node.kill('SIGTERM')
    await exited(node)
    await rm(folder, { recursive: true, force: true })
  })
}

/** Three members, started by `fenbu server` with its defaults. */
export async function startFenbuCluster(dist = publish()) {
  const { askServer } = await import('../../dist/server/cluster/peers/index.js')
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-bench-'))
  const ports = [await freePort(), await freePort(), await freePort()]
  const addresses = ports.map((port) => `127.0.0.1:${port}`)
  const flags = (process.env.FENBU_BENCH_NODE_FLAGS ?? '').split(' ').filter(Boolean)
  const children = []
  async function start(member) {
    const own = ['--port', `${ports[member]}`, '--data', join(folder, `${member}`)]
    const command = [...flags, join(dist, 'cli/main.js'), 'server', ...own, '--cluster', addresses.join()]
    children[member] = spawn(process.execPath, command, { stdio: ['ignore', 'pipe', 'ignore'] })
    await saying(children[member], 'ready')
  }
  async function end(member, signal) {
    children[member].kill(signal)
    await exited(children[member])
  }
  const groupAt = async (address) =>
    (await askServer(address, { ask: 'report' })).groups.find(({ name }) => name === 'mq')
  /** Waits until all members follow one leader and have applied its log. */
  async function leader() {
    for (;;) {
      const groups = await Promise.all(addresses.map(groupAt))
      const member = groups.findIndex((group) => group?.role === 'leader')
      if (member >= 0 && groups.every((group) => group?.appliedIndex >= groups[member].commitIndex))
        return member
      await delay(20)
    }
  }
  await Promise.all(ports.map((_, member) => start(member)))
  return {
    name: 'fenbu',
    ports,
    pids: () => children.map(({ pid }) => pid),
    leader,
    start,
    kill: (member) => end(member, 'SIGKILL'),
    async stop() {
      await Promise.all(ports.map((_, member) => end(member, 'SIGTERM')))
      await rm(folder, { recursive: true, force: true })
    },
  }
}

export async function startRabbitMq() {
  const { ports, pids, readyMs, stop } = await startRabbitMqCluster(1)
  return broker('rabbitmq', ports[0], pids()[0], readyMs, stop)
}

/** RabbitMQ nodes that form one cluster. A quorum queue's leader is the node at which it was declared. */
export async function startRabbitMqCluster(count) {
  const prefix = installRabbitMq()
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-bench-rabbitmq-'))
  const mapperPort = await freePort()
  const nodes = []
  while (nodes.length < count) {
    const port = await freePort()
    nodes.push({ port, distributionPort: await freePort(), name: `bench-${port}@localhost` })
  }
  const settings = [
    'disk_free_limit.absolute = 50MB',
    'vm_memory_high_watermark.absolute = 8GB',
    'cluster_formation.peer_discovery_backend = classic_config',
    ...nodes.map(({ name }, at) => `cluster_formation.classic_config.nodes.${at + 1} = ${name}`),
  ]
  await writeFile(join(folder, 'plugins'), '[].')
  await writeFile(join(folder, 'rabbit.conf'), `${settings.join('\n')}\n`)
  await writeFile(join(folder, '.erlang.cookie'), randomUUID(), { mode: 0o400 })
  const shared = {
    PATH: `${join(prefix, 'bin')}:${process.env.PATH}`,
    HOME: folder,
    ERL_EPMD_PORT: String(mapperPort),
    // RabbitMQ's advice for nodes that share their cores: idle schedulers must not spin.
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '+sbwt none +sbwtdcpu none +sbwtdio none',
    RABBITMQ_NODE_IP_ADDRESS: '127.0.0.1',
    RABBITMQ_MNESIA_BASE: join(folder, 'mnesia'),
    RABBITMQ_LOG_BASE: join(folder, 'log'),
    RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, 'plugins'),
    RABBITMQ_CONFIG_FILE: join(folder, 'rabbit'),
    RABBITMQ_CONF_ENV_FILE: join(folder, 'none'),
  }
  // None must outlive a bench that is killed.
  const launch = (env, ...command) =>
    spawn('/usr/bin/setpriv', ['--pdeathsig', 'KILL', ...command], {
      env: { ...shared, ...env },
      detached: true,
      stdio: ['ignore', 'pipe', 'ignore'],
    })
  async function kill(child) {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid, 'SIGKILL')
    await exited(child)
  }
  const mapper = launch({}, join(prefix, 'bin/epmd'), '-port', String(mapperPort), '-address', '127.0.0.1')
  const startedMs = performance.now()
  const servers = []
  async function start(member) {
    const { name, port, distributionPort } = nodes[member]
    servers[member] = launch(
      { RABBITMQ_NODENAME: name, RABBITMQ_NODE_PORT: `${port}`, RABBITMQ_DIST_PORT: `${distributionPort}` },
      join(prefix, 'lib/rabbitmq/sbin/rabbitmq-server'),
    )
    await saying(servers[member], 'completed with')
  }
  async function stop() {
    for (const child of [...servers, mapper]) await kill(child)
    await rm(folder, { recursive: true, force: true })
  }
  await Promise.all(nodes.map((_, member) => start(member))).catch(async (error) => {
    await stop()
    throw error
  })
  return {
    name: 'rabbitmq',
    ports: nodes.map(({ port }) => port),
    pids: () => servers.map(({ pid }) => listenerOf(pid)),
    readyMs: performance.now() - startedMs,
    // A new quorum queue has its leader on the node that declares it.
    leader: async () => 0,
    start,
    kill: (member) => kill(servers[member]),
    stop,
  }
}

/** Returns the directory of conda-forge's RabbitMQ, which the tests use too. Installs it on first use. */
function installRabbitMq() {
  const prefix = join(homedir(), '.cache', 'fenbu-engines', `rabbitmq-server-${RABBITMQ_VERSION}`)
  if (existsSync(join(prefix, 'bin'))) return prefix
  const flags = ['--yes', '--quiet', '--prefix', prefix, '--channel', 'conda-forge']
  const { status, stderr } = spawnSync('micromamba', [
    'create',
    ...flags,
    `rabbitmq-server=${RABBITMQ_VERSION}`,
  ])
  if (status !== 0)
    throw new Error(
      `this bench needs micromamba to install RabbitMQ ${RABBITMQ_VERSION}: ${stderr ?? 'not found'}`,
    )
  return prefix
}

function broker(name, port, pid, readyMs, stop) {
  return { name, port, pid, readyMs, stop }
}

function saying(child, text) {
  return new Promise((resolve, reject) => {
    let output = ''
    child.stdout.on('data', (chunk) => {
      output += chunk
      if (output.includes(text)) resolve(output)
    })
    child.once('exit', (code) => reject(new Error(`a broker ended with code ${code}: ${output}`)))
  })
}

function exited(child) {
  if (child.exitCode !== null || child.signalCode !== null) return undefined
  return new Promise((resolve) => child.once('exit', resolve))
}

/** The virtual machine of Erlang runs below a few shells. */
function listenerOf(pid) {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean)
  const name = readFileSync(`/proc/${pid}/comm`, 'utf8').trim()
  if (name === 'beam.smp') return pid
  for (const child of children) {
    const found = listenerOf(Number(child))
    if (found) return found
  }
  return undefined
}

/** Memory that a process takes, in bytes. */
export function residentBytes({ pid }) {
  return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) * 1024
}

/** The most that it has taken since it began. */
export function peakResidentBytes({ pid }) {
  return Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) * 1024
}

const TICK_US = 10_000

/** Time of the processor that a process has used, in microseconds. */
export function cpuUs({ pid }) {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ')
  return (Number(fields[11]) + Number(fields[12])) * TICK_US
}

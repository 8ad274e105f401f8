import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from '../free-port.ts'
import { condaPrefix, defaultBuild, type EngineBuild } from './conda.ts'
import { engineFolder } from './engine-folder.ts'

const PROGRAM = '/usr/lib/rabbitmq/bin/rabbitmq-server'
const START_TIMEOUT_MS = 180_000
/** Erlang's schedulers otherwise spin while they are idle, and take a core from the tests. */
const NO_BUSY_WAITING = '+sbwt none +sbwtdcpu none +sbwtdio none'

/** The settings that the guide recommends for a cluster. RabbitMQ's own timeouts would make each failure take minutes. */
export const RECOMMENDED_FLAGS =
  '+S 1:1 -kernel net_ticktime 20 -rabbit dead_letter_worker_publisher_confirm_timeout 10000'

/** Whether Debian's package `rabbitmq-server` is installed. */
export const realRabbitMqInstalled: boolean = existsSync(PROGRAM)

export interface RealRabbitMq {
  readonly port: number
  /** Of the management plugin, if it was asked for. */
  readonly managementPort: number
  /** Runs `rabbitmqctl`, and returns its output. */
  control(...args: string[]): Promise<string>
  /** Puts queues, exchanges and bindings on its disk: it has been seen to lose a confirmed binding to a kill. */
  syncDefinitions(): Promise<void>
  /** Sets `consumer_timeout` for channels that are opened later, until the next start. */
  setConsumerTimeout(ms: number): Promise<void>
  /** A limit above the free space raises the disk alarm. */
  setDiskFreeLimit(bytes: number): Promise<void>
  /** Adds a user with these permissions in the virtual host `/`. */
  addUser(
    name: string,
    password: string,
    permissions: Record<'configure' | 'write' | 'read', string>,
  ): Promise<void>
  /** Enters or leaves maintenance mode, in which the node closes its connections and leads no quorum queue. */
  setDrained(isDrained: boolean): Promise<void>
  /** Stops or continues the node's processes. Their sockets stay open. */
  setFrozen(isFrozen: boolean): void
  kill(): Promise<void>
  start(): Promise<void>
  stop(): Promise<void>
}

/** A node's place in a cluster. The first node runs the port mapper. */
interface Membership {
  readonly mapperPort: number
  readonly cookie: string
  /** The AMQP ports of the nodes up to this one, which is the last. */
  readonly ports: readonly number[]
}

/** Three nodes of RabbitMQ 4. Stop them in reverse order. */
export async function startRealRabbitMqCluster(erlangFlags = ''): Promise<RealRabbitMq[]> {
  const [mapperPort, cookie, nodes] = [await freePort(), randomUUID(), [] as RealRabbitMq[]]
  while (nodes.length < 3) {
    const ports = [...nodes.map(({ port }) => port), await freePort()]
    nodes.push(await startRealRabbitMq(false, 'conda', { mapperPort, cookie, ports }, erlangFlags))
  }
  return nodes
}

/** A real RabbitMQ with ports, name, port mapper and folder of its own. */
export async function startRealRabbitMq(
  hasManagement = false,
  build: EngineBuild = defaultBuild,
  cluster?: Membership,
  erlangFlags = '',
): Promise<RealRabbitMq> {
  const prefix = build === 'conda' ? condaPrefix('rabbitmq-server') : undefined
  const scripts = prefix ? join(prefix, 'lib/rabbitmq/sbin') : dirname(PROGRAM)
  const erlang = join(prefix ?? '/usr', 'bin')
  const server = join(scripts, 'rabbitmq-server')
  const folder = await engineFolder('rabbitmq')
  const port = cluster?.ports.at(-1) ?? (await freePort())
  const [mapperPort, distributionPort] = [cluster?.mapperPort ?? (await freePort()), await freePort()]
  const managementPort = await freePort()
  await writeFile(join(folder, 'plugins'), hasManagement ? '[rabbitmq_management].' : '[].')
  const listening = hasManagement
    ? `management.tcp.ip = 127.0.0.1\nmanagement.tcp.port = ${managementPort}\n`
    : ''
  const peers = cluster?.ports.map(
    (one, at) => `cluster_formation.classic_config.nodes.${at + 1} = fenbu-${one}@localhost\n`,
  )
  await writeFile(
    join(folder, 'rabbit.conf'),
    `disk_free_limit.absolute = 50MB\ndistribution.listener.interface = 127.0.0.1\n${listening}${peers?.join('') ?? ''}`,
  )
  if (cluster) await writeFile(join(folder, '.erlang.cookie'), cluster.cookie, { mode: 0o400 })
  const env = {
    PATH: `${erlang}:${process.env['PATH']}`,
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: `${NO_BUSY_WAITING} ${erlangFlags}`,
    HOME: folder,
    RABBITMQ_CTL_ERL_ARGS: `${NO_BUSY_WAITING} -kernel inet_dist_use_interface {127,0,0,1}`,
    ERL_EPMD_ADDRESS: '127.0.0.1',
    ERL_EPMD_PORT: String(mapperPort),
    RABBITMQ_NODENAME: `fenbu-${port}@localhost`,
    RABBITMQ_NODE_IP_ADDRESS: '127.0.0.1',
    RABBITMQ_NODE_PORT: String(port),
    RABBITMQ_DIST_PORT: String(distributionPort),
    RABBITMQ_MNESIA_BASE: join(folder, 'mnesia'),
    RABBITMQ_LOG_BASE: join(folder, 'log'),
    RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, 'plugins'),
    RABBITMQ_CONFIG_FILE: join(folder, 'rabbit'),
    RABBITMQ_CONF_ENV_FILE: join(folder, 'none'),
  }
  // Otherwise the server starts one that outlives it.
  const hasMapper = (cluster?.ports.length ?? 1) === 1
  const mapper =
    hasMapper && launch(join(erlang, 'epmd'), ['-port', String(mapperPort), '-address', '127.0.0.1'], env)
  let running = await start(server, env)
  const control = async (...args: string[]) =>
    (await promisify(execFile)(join(scripts, 'rabbitmqctl'), args, { env })).stdout
  return {
    port,
    managementPort,
    control,
    async syncDefinitions() {
      // RabbitMQ 4.2 keeps definitions in Khepri, which syncs before it answers, and does not run Mnesia.
      if (build === 'conda') return
      await control('eval', 'ok = mnesia:sync_log().')
    },
    async setConsumerTimeout(ms) {
      const settings = `application:set_env([{rabbit, [{consumer_timeout, ${ms}}, {channel_tick_interval, 100}]}]).`
      await control('eval', settings)
    },
    async setDiskFreeLimit(bytes) {
      await control('set_disk_free_limit', `${bytes}`)
    },
    async addUser(name, password, { configure, write, read }) {
      await control('add_user', name, password)
      await control('set_permissions', name, configure, write, read)
    },
    async setDrained(isDrained) {
      await promisify(execFile)(join(scripts, 'rabbitmq-upgrade'), [isDrained ? 'drain' : 'revive'], { env })
    },
    setFrozen: (isFrozen) => void process.kill(-running.pid!, isFrozen ? 'SIGSTOP' : 'SIGCONT'),
    kill: () => end(running),
    async start() {
      running = await start(server, env)
    },
    async stop() {
      await end(running)
      if (mapper) await end(mapper)
      await rm(folder, { recursive: true, force: true })
    },
  }
}

async function start(server: string, env: NodeJS.ProcessEnv): Promise<ChildProcess> {
  const child = launch(server, [], env)
  let output = ''
  await new Promise<void>((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`RabbitMQ did not start: ${output}`)), START_TIMEOUT_MS)
    child.stdout!.on('data', (chunk: Buffer) => {
      output = (output + chunk.toString()).slice(-4_000)
      if (/ completed with \d+ plugins/.test(output)) {
        clearTimeout(timer)
        resolve()
      }
    })
    child.once('exit', () => reject(new Error(`RabbitMQ ended: ${output}`)))
  })
  return child
}

/** Starts a program in its own process group, which is killed when this process ends. */
function launch(program: string, args: readonly string[], env: NodeJS.ProcessEnv): ChildProcess {
  const command = ['--pdeathsig', 'KILL', program, ...args]
  return spawn('/usr/bin/setpriv', command, { env, detached: true, stdio: ['ignore', 'pipe', 'ignore'] })
}

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const exited = new Promise((resolve) => child.once('exit', resolve))
  process.kill(-child.pid!, 'SIGKILL')
  await exited
}

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type NodeFiles, nodeFiles } from '../../../src/platform/host/disk/index.ts'
import {
  Listener,
  type ListenerOptions,
  nodeClock,
  nodeRandom,
  nodeTimers,
} from '../../../src/platform/host/index.ts'
import { MqServer, type MqServerOptions } from '../../../src/server/broker/index.ts'
import { WriteAheadLog } from '../../../src/server/storage/write-ahead-log.ts'
import { freePort } from '../../free-port.ts'

/** A broker under test, for the shared contract suite. */
export interface TestBroker {
  readonly port: number
  /** Stops it; the data stays. */
  kill(): Promise<void>
  /** Starts it again on the same data and port. */
  start(): Promise<void>
  /** Stops it and removes the data. */
  stop(): Promise<void>
}

export interface ConfigurableBroker extends TestBroker {
  /** Sets the acknowledgement timeout of channels that are opened later. May restart the broker. */
  setConsumerTimeout(ms: number): Promise<void>
}

export interface EmbeddedBroker extends ConfigurableBroker {
  readonly listener: Listener
}

export interface EmbeddedOptions {
  readonly mq?: MqServerOptions
  /** Default: warnings are ignored. */
  readonly onWarning?: (message: string) => void
  readonly listener?: Omit<ListenerOptions, 'port' | 'services'>
}

interface Running {
  readonly files: NodeFiles
  readonly wal: WriteAheadLog
  readonly server: MqServer
  readonly listener: Listener
}

/** A message broker in this process, on a free port and a temporary folder. */
export async function startEmbeddedBroker(options: EmbeddedOptions = {}): Promise<EmbeddedBroker> {
  const root = await mkdtemp(join(tmpdir(), 'fenbu-mq-'))
  const port = await freePort()
  let running = await open(root, port, options)
  return {
    port,
    get listener() {
      return running.listener
    },
    kill: () => close(running),
    async start() {
      running = await open(root, port, options)
    },
    async setConsumerTimeout(consumerTimeoutMs) {
      await close(running)
      running = await open(root, port, { ...options, mq: { ...options.mq, consumerTimeoutMs } })
    },
    async stop() {
      await close(running)
      await rm(root, { recursive: true, force: true })
    },
  }
}

async function open(root: string, port: number, options: EmbeddedOptions): Promise<Running> {
  const { mq, listener: limits, onWarning = () => undefined } = options
  const files = nodeFiles(root)
  const world = { clock: nodeClock, timers: nodeTimers, random: nodeRandom, files }
  const wal = await WriteAheadLog.open(world, 'log')
  const server = await MqServer.open({ world, wal, folder: 'mq', onWarning, ...(mq && { options: mq }) })
  const services = [server.service()]
  const listener = await Listener.open({ ...limits, port, services })
  return { files, wal, server, listener }
}

async function close({ listener, server, wal, files }: Running): Promise<void> {
  await listener.close({ drainTimeoutMs: 1_000 })
  await server.close()
  await wal.close()
  await files.close()
}

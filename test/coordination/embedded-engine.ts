import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Files, World } from '../../src/platform/base/index.ts'
import { type NodeFiles, nodeFiles } from '../../src/platform/host/disk/index.ts'
import {
  type ConnectionOptions,
  Listener,
  nodeClock,
  nodeRandom,
  nodeTimers,
} from '../../src/platform/host/index.ts'
import { CoordinationServer, type CoordinationServerOptions } from '../../src/server/coordination/index.ts'
import { freePort } from '../free-port.ts'
import type { Engine } from './behaviour.ts'
import type { ManualTime } from './manual-time.ts'

export interface EmbeddedEngine extends Engine {
  readonly port: number
  readonly server: CoordinationServer
  readonly listener: Listener
  /** Removes the data of a server that was killed. */
  wipe(): Promise<void>
}

export interface EmbeddedOptions {
  readonly server?: CoordinationServerOptions
  readonly connection?: ConnectionOptions
  /** Puts something between the server and its disk. */
  readonly wrapFiles?: (files: Files) => Files
  /** The server's time, in place of the machine's. */
  readonly time?: ManualTime
  /** Called when the server fails. */
  readonly onFailure?: (error: Error) => void
}

/** A coordination server in this process, on a free port and a temporary folder. */
export async function startEmbedded(options: EmbeddedOptions = {}): Promise<EmbeddedEngine> {
  const root = await mkdtemp(join(tmpdir(), 'fenbu-coordination-'))
  const port = await freePort()
  let running = await open(root, port, options)
  return {
    port,
    url: `fenbu://127.0.0.1:${port}`,
    get server() {
      return running.server
    },
    get listener() {
      return running.listener
    },
    kill: () => close(running),
    async start() {
      running = await open(root, port, options)
    },
    wipe: () => rm(root, { recursive: true, force: true }),
    async stop() {
      await close(running)
      await rm(root, { recursive: true, force: true })
    },
  }
}

interface Running {
  readonly files: NodeFiles
  readonly server: CoordinationServer
  readonly listener: Listener
}

async function open(root: string, port: number, options: EmbeddedOptions): Promise<Running> {
  // These tests cut no power, so an fsync for each write would only take time.
  const files = nodeFiles(root, { durable: false })
  const seen = options.wrapFiles?.(files) ?? files
  const { time } = options
  const world: World = {
    clock: time ?? nodeClock,
    timers: time ?? nodeTimers,
    random: nodeRandom,
    files: seen,
  }
  const server = await CoordinationServer.open({
    world,
    folder: 'coordination',
    ...(options.server && { options: options.server }),
    ...(options.onFailure && { onFailure: options.onFailure }),
  })
  const listener = await Listener.open({
    port,
    services: [server.service()],
    ...(options.connection && { connection: options.connection }),
  })
  return { files, server, listener }
}

async function close({ listener, server, files }: Running): Promise<void> {
  await listener.close({ drainTimeoutMs: 1_000 })
  await server.close()
  await files.close()
}

import { seededRandom, VirtualDisk, VirtualProcess, VirtualTime } from '../../../sim/simulator/index.ts'
import { FenbuError, type Files } from '../../../src/platform/base/index.ts'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import type { ConnectionHandler, Service } from '../../../src/platform/host/index.ts'
import { frameBytes } from '../../../src/protocols/amqp/index.ts'
import { MqServer } from '../../../src/server/broker/index.ts'
import { WriteAheadLog } from '../../../src/server/storage/write-ahead-log.ts'
import { Client, type Transport } from './client.ts'

const EVENTS_MAX = 20_000

/** The real server on virtual time and a virtual disk that can lose power. Small limits make rare events frequent. */
export class SimulatedServer {
  readonly time: VirtualTime = new VirtualTime()
  readonly disk: VirtualDisk
  readonly failures: unknown[] = []
  readonly warnings: string[] = []
  /** Number of files found at start-up, by directory, which shows whether a test exercised them. */
  readonly found = { snapshots: 0, pages: 0 }
  /** For the next start. */
  snapshotAfterBytes = 150_000
  minFreeBytes: number = 64 * 1024
  readonly #seed: string
  #process: VirtualProcess | undefined
  #server: MqServer | undefined
  #wal: WriteAheadLog | undefined
  #starts = 0

  constructor(seed: string, { capacityBytes = 2 ** 28 }: { readonly capacityBytes?: number } = {}) {
    this.#seed = seed
    this.disk = new VirtualDisk(this.time, seededRandom(`disk ${seed}`), { capacityBytes })
  }

  async start(): Promise<void> {
    const random = seededRandom(`process ${this.#seed} ${this.#starts++}`)
    this.#process = new VirtualProcess(this.time, this.disk, random)
    const { world } = this.#process
    this.#server = await this.until(
      (async () => {
        for (const folder of ['snapshots', 'pages'] as const)
          this.found[folder] += (await world.files.list(`mq/${folder}`)).length
        const limits = { segmentBytes: 256 * 1024, maxBatchBytes: 64 * 1024, maxLogBytes: 24 * 256 * 1024 }
        this.#wal = await WriteAheadLog.open(world, 'log', { ...limits, minFreeBytes: this.minFreeBytes })
        return await MqServer.open({
          world,
          wal: this.#wal,
          folder: 'mq',
          options: { memoryBytes: 2 ** 19 },
          replica: { snapshotAfterBytes: this.snapshotAfterBytes },
          onWarning: (message) => void this.warnings.push(message),
          onFailure: (error) => void this.failures.push(error),
        })
      })(),
    )
  }

  /** Shuts down cleanly and disconnects the clients. */
  async stop(): Promise<void> {
    await this.until(this.#server!.close())
    await this.until(this.#wal!.close())
    this.#process!.kill()
  }

  /** The process ends; what it wrote stays. */
  kill(): void {
    this.#process!.kill()
  }

  /** The machine stops; what was not synced may be lost, torn or there. */
  powerCut(): void {
    this.#process!.kill()
    this.disk.powerCut()
  }

  /** The shared log of the running server. */
  get wal(): WriteAheadLog {
    return this.#wal!
  }

  /** The files of the running server. */
  get files(): Files {
    return this.#process!.world.files
  }

  /** The core of the running server. */
  get broker() {
    return this.#server!.instance.broker
  }

  /** The endpoint for a virtual network. */
  get service(): Service {
    return this.#server!.service()
  }

  async connect(): Promise<Client> {
    const client = new Client(new SimulatedConnection(this.#server!))
    await this.until(client.handshake())
    return client
  }

  /** Lets virtual time pass until the work is done. */
  async until<Result>(work: Promise<Result>): Promise<Result> {
    let isDone = false
    const note = (): void => {
      isDone = true
    }
    work.then(note, note)
    await this.time.run(settle, EVENTS_MAX, () => isDone)
    if (!isDone) throw new Error(`seed ${this.#seed}: not done after ${EVENTS_MAX} events ${this.failures}`)
    return work
  }
}

function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/** The subset of a host `Connection` that the server uses. */
class SimulatedConnection implements Transport {
  readonly remoteHost = '127.0.0.1'
  readonly remoteAddress = '127.0.0.1:1'
  readonly peerCertificate = undefined
  readonly unsentBytes = 0
  readonly gone: Promise<void>
  onData: (chunk: Uint8Array) => void = () => undefined
  readonly #writer = new ByteWriter()
  readonly #handler: ConnectionHandler
  #isHeld = false
  #pending: Uint8Array = new Uint8Array(0)
  #isScheduled = false

  constructor(server: MqServer) {
    this.gone = Promise.resolve()
    this.#handler = server.service().accept(this as never)
  }

  // The client's side.

  write(bytes: Uint8Array): void {
    this.#pending = Buffer.concat([this.#pending, bytes])
    this.#take()
  }

  destroy(): void {
    this.#handler.closed(new FenbuError('HOST_CONNECTION_LOST', 'unknown', 'the client has gone'))
  }

  // The server's side.

  get writer(): ByteWriter {
    if (!this.#isScheduled) {
      this.#isScheduled = true
      queueMicrotask(() => this.flush())
    }
    return this.#writer
  }

  flush(): void {
    this.#isScheduled = false
    if (this.#writer.length > 0) this.onData(this.#writer.copyAndReset())
  }

  pause(): void {
    this.#isHeld = true
  }

  resume(): void {
    this.#isHeld = false
    queueMicrotask(() => this.#take())
  }

  established(): void {}

  end(): void {}

  #take(): void {
    let taken = 0
    while (!this.#isHeld && this.#pending.length > 0) {
      const bytes = this.#pending
      const length = frameBytes(bytes, 0, bytes.length)
      if (length === 0 || length > bytes.length) break
      this.#pending = bytes.subarray(length)
      this.#handler.frame(bytes, 0, length)
      taken++
    }
    if (taken > 0) this.#handler.batchEnd?.()
  }
}

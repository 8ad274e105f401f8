import type { Worker } from 'node:worker_threads'
import { type FenbuError, FILE_ERRORS, type FileErrorCode, fileError } from '../../base/index.ts'
import { startThread } from '../../installation/index.ts'
import { nodeClock } from '../world.ts'
import type { DiskOperations } from './disk-operations.ts'
import { SharedWriteBuffer } from './shared-write-buffer.ts'

/** The `workerData` of a disk thread. */
export interface DiskThreadData {
  readonly memory: SharedArrayBuffer
  /** False to skip all fsyncs. */
  readonly isDurable: boolean
}

/**
 * A thread that executes blocking file operations in order. Its callers wait only for the disk, never for a DNS look-up
 * or a compression in Node's shared pool (ADR 0001). It keeps the process alive only while a request is pending.
 */
export class DiskThread {
  readonly #worker: Worker
  readonly #shared = new SharedWriteBuffer()
  readonly #waiting: Waiting[] = []
  #ended: FenbuError<FileErrorCode> | undefined
  #isClosing = false
  /** Time at which the oldest waiting request got its turn. */
  #startedMs = 0

  constructor(isDurable: boolean) {
    const given: DiskThreadData = { memory: this.#shared.memory, isDurable }
    this.#worker = startThread('platform/host/disk/disk-thread-main', { workerData: given })
    this.#worker.on('message', (answer: Answer) => this.#settle(answer))
    this.#worker.on('error', (cause) =>
      this.#end(fileError('FILE_FAILED', 'the disk thread failed', { cause })),
    )
    this.#worker.on('exit', () => this.#end(fileError('FILE_CLOSED', 'the disk was closed by this process')))
    // After the listeners, because adding a message listener refs the worker again.
    this.#worker.unref()
  }

  get isIdle(): boolean {
    return this.#waiting.length === 0
  }

  /** Age of the operation that the thread is executing, or 0. */
  get pendingMs(): number {
    return this.isIdle ? 0 : nodeClock.monotonicMs() - this.#startedMs
  }

  /** Throws if the thread has ended. Node has then closed the descriptors that it opened. */
  checkRunning(): void {
    if (this.#ended) throw this.#ended
  }

  /**
   * Runs an operation. Byte arrays are transferred, so the caller loses their buffer, unless they are in shared memory.
   */
  run<Name extends keyof DiskOperations>(
    name: Name,
    ...given: Parameters<DiskOperations[Name]>
  ): Promise<ReturnType<DiskOperations[Name]>> {
    return this.#ask(`${name} ${given[0]}`, () => {
      const moved = given.flatMap((value) =>
        value instanceof Uint8Array && value.buffer instanceof ArrayBuffer ? [value.buffer] : [],
      )
      this.#worker.postMessage([name, ...given], moved)
    })
  }

  /** Writes and syncs, through shared memory if possible. The caller keeps its bytes. */
  writeDurably(descriptor: number, offset: number, bytes: Uint8Array): Promise<void> {
    // With other requests pending, only a message keeps the order.
    if (this.#waiting.length > 0 || !SharedWriteBuffer.fits(bytes.length))
      return this.run('writeDurably', descriptor, offset, new Uint8Array(bytes))
    return this.#ask(`writeDurably ${descriptor}`, () => this.#shared.put(descriptor, offset, bytes))
  }

  #ask<Result>(subject: string, send: () => void): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.checkRunning()
      // Answers are matched by order, so a request that cannot be sent must not wait for one.
      send()
      if (this.isIdle) {
        this.#worker.ref()
        this.#startedMs = nodeClock.monotonicMs()
      }
      this.#waiting.push({ resolve: resolve as (result: unknown) => void, reject, subject })
      this.#shared.call()
    })
  }

  /** Terminates the thread, and rejects its pending requests. */
  async close(): Promise<void> {
    this.#isClosing = true
    await this.#worker.terminate()
  }

  #settle(answer: Answer): void {
    const waiting = this.#waiting.shift()
    if (!this.isIdle) this.#startedMs = nodeClock.monotonicMs()
    // Without the reference that `terminate` has added, the process could exit before `close` resolves.
    if (this.#waiting.length === 0 && !this.#isClosing) this.#worker.unref()
    if ('failure' in answer) waiting?.reject(typedError(answer.failure, waiting.subject))
    else waiting?.resolve(answer.result)
  }

  #end(error: FenbuError<FileErrorCode>): void {
    this.#ended ??= error

    // The thread may have executed a request without answering it.
    const { code, message, cause } = this.#ended
    for (const { reject, subject } of this.#waiting.splice(0))
      reject(fileError(code, `${subject}: ${message}`, { cause, outcome: 'unknown' }))
  }
}

interface Waiting {
  readonly resolve: (result: unknown) => void
  readonly reject: (error: FenbuError<FileErrorCode>) => void
  readonly subject: string
}

export interface Failure {
  readonly message: string
  readonly code: string
}

type Answer = { readonly result: unknown } | { readonly failure: Failure }

const CODES: Readonly<Record<string, FileErrorCode>> = {
  ENOENT: 'FILE_NOT_FOUND',
  EEXIST: 'FILE_EXISTS',
  EACCES: 'FILE_DENIED',
  EPERM: 'FILE_DENIED',
  EROFS: 'FILE_DENIED',
  ENOSPC: 'FILE_DISK_FULL',
  EDQUOT: 'FILE_DISK_FULL',
  EBADF: 'FILE_CLOSED',
}

/** Converts the failure of a disk operation to a `FILE_…` error. */
export function typedError({ message, code }: Failure, subject: string): FenbuError<FileErrorCode> {
  if (Object.hasOwn(FILE_ERRORS, code)) return fileError(code as FileErrorCode, message)
  const cause = Object.assign(new Error(message), { code })
  return fileError(CODES[code] ?? 'FILE_FAILED', `${subject}: ${message}`, { cause })
}

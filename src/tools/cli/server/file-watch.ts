import { stat } from 'node:fs/promises'
import { BackgroundTask, shownError, type TaskWorld } from '../../../platform/base/index.ts'
import { TaskLog } from '../../../platform/telemetry/index.ts'

/** Poll interval, in ms. A change is loaded after one to two intervals. */
const POLL_MS = 1_000
/** Time after which a check that has not ended is reported, in ms. */
const CHECK_TIMEOUT_MS = 30_000

export interface FileWatchOptions {
  /** Files that are loaded together, such as a certificate and its key. */
  readonly paths: readonly string[]
  /** Reads the files and applies them. If it rejects, it must have changed nothing. */
  load(): Promise<void>
  /** Called once for each version of the files that `load` rejects, and again if the reason changes. */
  rejected(error: unknown): void
}

/**
 * Loads a group of files again when they have changed.
 *
 * It polls by path, because the notifications of the operating system follow an inode: they miss the swap of a symbolic
 * link, with which Kubernetes updates a mounted secret, and changes on a network file system.
 */
export class FileWatch {
  readonly #options: FileWatchOptions
  readonly #task: BackgroundTask
  /** The version that is in use, and the one that the last poll found. */
  #loaded: string | undefined
  #seen: string | undefined
  /** The version and the reason of the last rejection. */
  #rejection: string | undefined
  #isForced = false

  private constructor(world: TaskWorld, options: FileWatchOptions, version: string | undefined) {
    this.#options = options
    this.#loaded = version
    this.#seen = version
    this.#task = new BackgroundTask(world, {
      run: () => this.#check(),
      timeoutMs: CHECK_TIMEOUT_MS,
      intervalMs: POLL_MS,
      backoffMs: POLL_MS,
      backoffMsMax: CHECK_TIMEOUT_MS,
      reporter: new TaskLog(`check of ${options.paths.join(', ')} for changes`),
    })
    this.#task.schedule(POLL_MS)
  }

  /** Call it before the files are read for the first time, so that no change is missed. */
  static async start(world: TaskWorld, options: FileWatchOptions): Promise<FileWatch> {
    return new FileWatch(world, options, await versionOf(options.paths))
  }

  /** Loads the files now, even if they seem unchanged. */
  reload(): void {
    this.#isForced = true
    this.#task.wake()
  }

  stop(): void {
    void this.#task.stop()
  }

  async #check(): Promise<void> {
    const isForced = this.#isForced
    this.#isForced = false
    const version = await versionOf(this.#options.paths)

    // Files that have changed since the last poll may be half written, or a certificate may still lack its new key.
    const isSettled = version === this.#seen
    this.#seen = version
    if (!isForced && (!isSettled || version === undefined || version === this.#loaded)) return

    // Rejected files are tried again at each poll: a certificate may become valid, and a read may fail only once.
    try {
      await this.#options.load()
      this.#loaded = version
      this.#rejection = undefined
    } catch (error) {
      const rejection = `${version} ${shownError(error)}`
      if (isForced || rejection !== this.#rejection) this.#options.rejected(error)
      this.#rejection = rejection
    }
  }
}

/** A text that changes with any of the files. Undefined if one is a pipe or a device, which can be read only once. */
async function versionOf(paths: readonly string[]): Promise<string | undefined> {
  const versions: string[] = []
  for (const path of paths) {
    // `load` says why a file cannot be read.
    const file = await stat(path, { bigint: true }).catch(() => undefined)
    if (file && !file.isFile() && !file.isDirectory()) return undefined
    versions.push(file ? `${file.ino}:${file.size}:${file.mtimeNs}:${file.ctimeNs}` : 'missing')
  }
  return versions.join()
}

import { type Files, isFenbuError } from '../../platform/base/index.ts'
import { serverError } from '../errors.ts'

/** The file in a data directory that holds the start of the last good backup, in ISO 8601. */
export const LAST_BACKUP_FILE = 'last-backup'
const TIME_BYTES = '2000-01-01T00:00:00.000Z'.length
/** Limit on the backups that were sent and may still be reported as stored. */
const SENT_MAX = 64

/** The start of the newest backup that this server has supplied and that its client has checked and stored. */
export class LastBackup {
  readonly #files: Files
  readonly #sent: string[] = []
  #wallMs: number | undefined
  #writing: Promise<unknown> = Promise.resolve()

  constructor(files: Files) {
    this.#files = files
  }

  /** Unix time in ms, or 0 if there is none. Undefined before `load`. */
  get wallMs(): number | undefined {
    return this.#wallMs
  }

  /** A torn file counts as no backup. Rejects with `FILE_…`. */
  async load(): Promise<void> {
    try {
      const file = await this.#files.open(LAST_BACKUP_FILE, 'read')
      const bytes = await file.read(0, TIME_BYTES).finally(() => file.close())
      this.#wallMs = (bytes.length === TIME_BYTES && Date.parse(new TextDecoder().decode(bytes))) || 0
    } catch (error) {
      if (!isFenbuError(error, 'FILE_NOT_FOUND')) throw error
      this.#wallMs = 0
    }
  }

  sent(createdAt: string): void {
    if (this.#sent.push(createdAt) > SENT_MAX) this.#sent.shift()
  }

  /** Rejects with `FILE_…`, or with `SERVER_BACKUP_FAILED` unless this process has sent that backup whole. */
  async stored(createdAt: string): Promise<void> {
    const index = this.#sent.indexOf(createdAt)
    if (index < 0) throw serverError('SERVER_BACKUP_FAILED', 'this server has sent no backup with that time')
    // A backup that was sent earlier must not set the time back.
    this.#sent.splice(0, index + 1)
    this.#wallMs = Date.parse(createdAt)
    const written = this.#writing.then(() => this.#write(createdAt))
    this.#writing = written.catch(() => undefined)
    await written
  }

  async #write(createdAt: string): Promise<void> {
    const exists = (await this.#files.list('.')).includes(LAST_BACKUP_FILE)
    const file = await this.#files.open(LAST_BACKUP_FILE, exists ? 'write' : 'create')
    await file.writeDurably(0, new TextEncoder().encode(createdAt)).finally(() => file.close())
    if (!exists) await this.#files.syncFolder('.')
  }
}

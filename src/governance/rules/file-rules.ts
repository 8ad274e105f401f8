import { stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import {
  BackgroundTask,
  checkKnownOptions,
  stringOption,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { readInput } from '../../platform/config/index.ts'
import { nodeTaskWorld } from '../../platform/host/internal.ts'
import { governanceError, RULES_CHARACTERS_MAX, RuleBook } from '../core/index.ts'
import { parseRuleFile } from './rule-file.ts'
import { RuleHolder } from './rule-holder.ts'
import type { RuleSource } from './rule-source.ts'

export interface FileRulesOptions {
  /**
   * Poll interval, in ms. Default 250. The file is polled because file system events are unreliable on some platforms.
   */
  readonly pollMs?: number
}

const POLL_MS_DEFAULT = 250
/** Time after which a poll is reported as failed, in ms. A system call cannot be cancelled, so the next poll waits for it. */
const POLL_TIMEOUT_MS = 30_000
/** A character has at most four bytes. */
const FILE_BYTES_MAX = 4 * RULES_CHARACTERS_MAX

/**
 * Creates a rule source that watches a JSON file, which may have comments. Replace the file by a rename, or a partial write may be read and
 * rejected. If the file is invalid or missing, `problem` is set and the old rules stay in force. `connect` and
 * `createRpcServer` refuse to start with a file that is invalid, missing or unreadable.
 */
export function rulesFromFile(path: string, options: FileRulesOptions = {}): RuleSource {
  stringOption('rulesFromFile', 'path', path ?? null, '')
  checkKnownOptions('rulesFromFile', options, ['pollMs'])
  const pollMs = wholeNumberOption('rulesFromFile', 'pollMs', options.pollMs, POLL_MS_DEFAULT, 10, 60_000)
  return new FileRuleSource(resolve(path), pollMs)
}

class FileRuleSource extends RuleHolder {
  /** For `checkLocalRules`. */
  readonly isLocal = true
  readonly #path: string
  readonly #task: BackgroundTask
  /** Fingerprint of the file's metadata at the last poll. */
  #seen = ''
  #text: string | undefined
  #version = 0

  constructor(path: string, pollMs: number) {
    super(`file ${path}`)
    this.#path = path
    const failed = (error: unknown): void => {
      this.#seen = ''
      this.failed(error)
    }
    this.#task = new BackgroundTask(nodeTaskWorld, {
      run: () => this.#readIfChanged(),
      timeoutMs: POLL_TIMEOUT_MS,
      intervalMs: pollMs,
      // A missing file is polled as often as one that exists.
      backoffMs: pollMs,
      backoffMsMax: pollMs,
      // The content that a poll finds decides whether a problem remains.
      reporter: { failed, recovered() {} },
    })
    this.#task.wake()
  }

  protected stop(): Promise<void> {
    return this.#task.stop()
  }

  async #readIfChanged(): Promise<void> {
    const { ino, size, mtimeNs, ctimeNs } = await stat(this.#path, { bigint: true })
    const state = `${ino} ${size} ${mtimeNs} ${ctimeNs}`
    if (state === this.#seen) return
    if (size > FILE_BYTES_MAX)
      throw governanceError(
        'GOVERNANCE_RULES_INVALID',
        `${this.name} has ${size} bytes; allowed: ${FILE_BYTES_MAX}`,
      )
    let failure: unknown
    const bytes = await readInput(this.#path, FILE_BYTES_MAX)
    const text = await parseRuleFile(this.#path, bytes).then(JSON.stringify, (error) => {
      failure = error
    })
    this.#seen = state
    if (this.closed) return
    if (text !== undefined && text === this.#text) return this.unchanged()
    this.offer(this.#version + 1, () => {
      if (text === undefined) throw failure
      return RuleBook.parse(text)
    })
    if (text === undefined || this.problem !== undefined) return
    this.#text = text
    this.#version++
  }
}

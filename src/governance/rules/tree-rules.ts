import type { CoordinationClient } from '../../coordination/internal.ts'
import {
  BackgroundTask,
  checkKnownOptions,
  type FenbuError,
  type TaskWorld,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { nodeTaskWorld } from '../../platform/host/internal.ts'
import { TaskLog } from '../../platform/telemetry/index.ts'
import { governanceError, RULE_FORMAT, RuleBook } from '../core/index.ts'
import type { RuleBackend } from './backends/rule-backend.ts'
import { treeBackend } from './backends/tree.ts'
import { RuleHolder, unreadableError } from './rule-holder.ts'
import { checkClient, rulePaths } from './rule-paths.ts'
import { decodeRecord } from './rule-record.ts'
import type { RuleSource } from './rule-source.ts'

export interface TreeRulesOptions {
  /** Top-level znode. Default `fenbu`. */
  readonly root?: string
  /** Interval at which the rules are read even without a watch event, in ms. Default 10,000. */
  readonly verifyMs?: number
}

const VERIFY_MS_DEFAULT = 10_000
/** Deadline of a read, in ms. Its requests have timeouts of their own. */
const READ_TIMEOUT_MS = 60_000
/** Initial and longest backoff after a failed read, in ms. */
const BACKOFF_MS = 500
const BACKOFF_MS_MAX = 2_000

/**
 * Creates a rule source that watches the coordination service. Until rules are set, it has an empty version 0. It never
 * closes the client.
 */
export function rulesFromTree(client: CoordinationClient, options: TreeRulesOptions = {}): RuleSource {
  const where = 'rulesFromTree'
  checkClient(where, client)
  checkKnownOptions(where, options, ['root', 'verifyMs'])
  const verifyMs = verifyMsOption(where, options.verifyMs)
  return new StoredRuleSource(treeBackend(client, rulePaths(where, options.root)), verifyMs)
}

export function verifyMsOption(where: string, verifyMs: number | undefined): number {
  return wholeNumberOption(where, 'verifyMs', verifyMs, VERIFY_MS_DEFAULT, 100, 86_400_000)
}

/** Follows the rules that are stored in an engine. */
export class StoredRuleSource extends RuleHolder {
  readonly #backend: RuleBackend
  readonly #task: BackgroundTask
  /** The record of the current rules. Its version does not identify it: an operator can edit it, and a rebuilt ensemble restarts at 1. */
  #record: Uint8Array | undefined

  constructor(backend: RuleBackend, verifyMs: number, world: TaskWorld = nodeTaskWorld) {
    super(`rules in ${backend.location}`)
    this.#backend = backend
    const log = new TaskLog(`reading of the ${this.name}`)
    const failed = (cause: unknown, failures: number): void => {
      log.failed(cause, failures)
      this.failed(unreadableError(this.name, cause))
    }
    this.#task = new BackgroundTask(world, {
      run: (signal) => this.#read(signal),
      timeoutMs: READ_TIMEOUT_MS,
      intervalMs: verifyMs,
      backoffMs: BACKOFF_MS,
      backoffMsMax: BACKOFF_MS_MAX,
      // The content that a read finds decides whether a problem remains.
      reporter: { failed, recovered: () => log.recovered() },
    })
    this.#task.wake()
  }

  /** A single failed read is usual during a failover. The task logs those that last. */
  protected override report(problem: FenbuError): void {
    if (problem.code !== 'GOVERNANCE_RULES_UNREACHABLE') super.report(problem)
  }

  protected async stop(): Promise<void> {
    await Promise.all([this.#task.stop(), this.#backend.close()])
  }

  readonly #onChange = (): void => this.#task.wake()

  async #read(signal: AbortSignal): Promise<void> {
    await this.#backend.watch(this.#onChange, signal)
    const found = await this.#backend.current(signal)
    if (!this.closed) this.#found(found?.data)
  }

  #found(data: Uint8Array | undefined): void {
    if (data === undefined) {
      if (this.current === undefined) this.offer(0, noRules)
      else if (this.current.version === 0) this.unchanged()
      else this.failed(governanceError('GOVERNANCE_RULES_NOT_FOUND', `${this.name} were deleted`))
      return
    }
    if (this.#record !== undefined && Buffer.compare(data, this.#record) === 0) {
      this.unchanged()
      return
    }

    try {
      const { version, book } = decodeRecord(this.#backend.location, data)
      this.#record = data
      this.offer(version, () => book)
    } catch (error) {
      this.failed(error)
    }
  }
}

function noRules(): RuleBook {
  return RuleBook.of({ format: RULE_FORMAT, rules: [] })
}

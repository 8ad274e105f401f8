import { checkKnownOptions, FenbuError, isFenbuError, wholeNumberOption } from '../../base/index.ts'
import type { CoordinationClient, MultiOperation } from '../../coordination/client/index.ts'
import { governanceError, RuleBook, type RuleDocument } from '../core/index.ts'
import { checkClient, type RulePaths, rulePaths, versionsOf } from './rule-paths.ts'
import { decodeRecord, encodeRecord, type RuleRecord } from './rule-record.ts'

/** Versions that are kept for `rollback`, the newest one included. */
export const RULE_HISTORY_MAX = 20

export interface SetRulesOptions {
  /** Replaces the rules only if this version is in force. Default: unconditional. */
  readonly expectedVersion?: number
}

/** Reads and changes the rules stored in the coordination service. */
export interface RuleStore {
  /** The rules in force; undefined if there are none. Fails with `GOVERNANCE_RULES_INVALID` if what is there is damaged. */
  get(): Promise<RuleRecord | undefined>
  /** Lists the versions in the history, oldest first. */
  versions(): Promise<readonly number[]>
  /** Fails with `GOVERNANCE_RULES_NOT_FOUND`. */
  read(version: number): Promise<RuleRecord>
  /**
   * Validates and applies rules, and returns their version. Fails with a `RulesError`, or with
   * `GOVERNANCE_RULES_CHANGED` after a concurrent change.
   */
  set(document: RuleDocument, options?: SetRulesOptions): Promise<number>
  /** Puts an earlier version in force again, under a new number. */
  rollback(version: number): Promise<number>
}

/**
 * Creates a rule store, which never closes the client. `root`: top-level znode, default `fenbu`. `wallMs`: clock for
 * timestamps.
 */
export function ruleStore(
  client: CoordinationClient,
  options: { readonly root?: string; readonly wallMs?: () => number } = {},
): RuleStore {
  checkClient('ruleStore', client)
  checkKnownOptions('ruleStore', options, ['root', 'wallMs'])
  return new TreeRuleStore(client, rulePaths('ruleStore', options.root), options.wallMs ?? Date.now)
}

const CONFLICT_CODES = ['COORDINATION_BAD_VERSION', 'COORDINATION_NODE_EXISTS', 'COORDINATION_NO_NODE']

class TreeRuleStore implements RuleStore {
  readonly #client: CoordinationClient
  readonly #paths: RulePaths
  readonly #wallMs: () => number

  constructor(client: CoordinationClient, paths: RulePaths, wallMs: () => number) {
    this.#client = client
    this.#paths = paths
    this.#wallMs = wallMs
  }

  async get(): Promise<RuleRecord | undefined> {
    const found = await this.#find(this.#paths.current)
    return found && decodeRecord(this.#paths.current, found.data)
  }

  async versions(): Promise<readonly number[]> {
    try {
      return versionsOf((await this.#client.children(this.#paths.history)).children)
    } catch (error) {
      if (isFenbuError(error, 'COORDINATION_NO_NODE')) return []
      throw error
    }
  }

  async read(version: number): Promise<RuleRecord> {
    const path = this.#paths.version(wholeNumberOption('rules', 'version', version, 0, 1))
    const found = await this.#find(path)
    if (found) return decodeRecord(path, found.data)
    const kept = (await this.versions()).join(', ') || 'none'
    throw governanceError(
      'GOVERNANCE_RULES_NOT_FOUND',
      `there is no version ${version} of the rules; versions: ${kept}`,
    )
  }

  async set(document: RuleDocument, { expectedVersion }: SetRulesOptions = {}): Promise<number> {
    RuleBook.parse(JSON.stringify(document) ?? '')
    await this.#client.ensure(this.#paths.history)
    const found = await this.#find(this.#paths.current)
    const kept = await this.versions()
    const before = Math.max(0, kept.at(-1) ?? 0, found ? versionIn(found.data) : 0)
    if (expectedVersion !== undefined && expectedVersion !== before) throw changed(expectedVersion, before)
    const version = before + 1
    const data = encodeRecord(version, this.#wallMs(), document)
    const { current, version: pathOf } = this.#paths
    const operations: MultiOperation[] = [
      found
        ? { type: 'set', path: current, data, version: found.version }
        : { type: 'create', path: current, data },
      { type: 'create', path: pathOf(version), data },
      ...kept
        .slice(0, Math.max(0, kept.length + 1 - RULE_HISTORY_MAX))
        .map((old): MultiOperation => ({ type: 'delete', path: pathOf(old) })),
    ]
    await this.#change(operations, before)
    return version
  }

  async rollback(version: number): Promise<number> {
    const { book } = await this.read(version)
    return await this.set(book.document)
  }

  async #change(operations: readonly MultiOperation[], before: number): Promise<void> {
    try {
      await this.#client.multi(operations)
    } catch (error) {
      if (error instanceof FenbuError && CONFLICT_CODES.includes(error.code))
        throw changed(before, undefined, error)
      throw error
    }
  }

  async #find(path: string): Promise<{ readonly data: Uint8Array; readonly version: number } | undefined> {
    try {
      const { data, stat } = await this.#client.get(path)
      return { data, version: stat.version }
    } catch (error) {
      if (isFenbuError(error, 'COORDINATION_NO_NODE')) return undefined
      throw error
    }
  }
}

/** Reads the version even from a damaged or newer record, so that it can still be replaced. */
function versionIn(data: Uint8Array): number {
  try {
    return decodeRecord('the rules in force', data).version
  } catch {
    const version = /^\{"version":(\d{1,10}),/.exec(new TextDecoder().decode(data.subarray(0, 40)))?.[1]
    return Number(version ?? 0)
  }
}

function changed(expected: number, found: number | undefined, cause?: unknown): FenbuError {
  const now = found === undefined ? 'is not in force any more' : `was replaced by version ${found}`
  return governanceError(
    'GOVERNANCE_RULES_CHANGED',
    `version ${expected} of the rules ${now}`,
    cause === undefined ? {} : { cause },
  )
}

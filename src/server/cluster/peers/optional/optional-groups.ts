import {
  BackgroundTask,
  backoffMs,
  describeError,
  type Files,
  isFenbuError,
  type TaskWorld,
} from '../../../../platform/base/index.ts'
import type { Member, Members, NodeId } from '../../../../protocols/consensus/index.ts'
import type { CreatedGroups, NodeName, NodeReport, OptionalGroupsReport } from '../admin.ts'
import { storedGroups, storeGroups } from './groups-file.ts'

export interface OptionalGroupsSetup {
  readonly nodeId: NodeId
  readonly files: Files
  readonly world: TaskWorld
  readonly supported: readonly string[]
  /** The cluster's members as this server knows them. */
  members(): Members
  /** Resolves once `members` includes every committed change. */
  readBarrier(): Promise<unknown>
  /** Returns undefined if the member does not respond. */
  reportOf(member: Member): Promise<NodeReport | undefined>
  /** Reports an attempt that has not ended in time. */
  warn(problem: string): void
  /** Reports a failure after which the server must stop. */
  failed(error: unknown): void
}

/** Opens a group's replica. `firstMembers` is undefined if this server is not one of the initial members. */
export type OpenGroup = (firstMembers: Members | undefined) => Promise<void>

const POLL_MS_MIN = 25
const POLL_MS_MAX = 1_000
const POLLS_PER_DOUBLING = 4
const POLL_TIMEOUT_MS = 30_000

/**
 * Creates the groups that not every version runs, once all members support them. All servers must start a group with
 * the same initial members, even while the membership changes. So a server first announces the member list that it
 * intends to use, then confirms it with a read barrier, and then polls those members. Of two servers with different
 * lists, the one with the newer list finds the other's announcement or its stored result.
 */
export class OptionalGroups {
  /** Resolves once the stored groups are read. No report may be sent before. */
  readonly loaded: Promise<void>
  readonly #setup: OptionalGroupsSetup
  readonly #task: BackgroundTask
  /** The groups that this server is to open, until their opening begins. */
  readonly #pending = new Map<string, OpenGroup>()
  readonly #opening: Promise<void>[] = []
  /** For each group that does not exist yet, the members that hold it back. */
  readonly #awaited = new Map<string, readonly NodeName[]>()
  #created: CreatedGroups = {}
  #creatingFrom: string | undefined
  #attempts: Promise<unknown>
  #polls = 0
  #isClosed = false

  constructor(setup: OptionalGroupsSetup) {
    this.#setup = setup
    this.loaded = storedGroups(setup.files).then((created) => {
      this.#created = created
    })
    this.#attempts = this.loaded.catch(setup.failed)
    this.#task = new BackgroundTask(setup.world, {
      run: () => this.#poll(),
      timeoutMs: POLL_TIMEOUT_MS,
      backoffMs: POLL_MS_MIN,
      backoffMsMax: POLL_MS_MAX,
      reporter: {
        failed: (error) =>
          setup.warn(
            `cannot create the groups ${[...this.#pending.keys()].join(', ')}: ${describeError(error)}`,
          ),
        recovered: () => undefined,
      },
    })
  }

  /** Names of the groups that exist. */
  get created(): readonly string[] {
    return Object.keys(this.#created)
  }

  report(): OptionalGroupsReport {
    return {
      supported: this.#setup.supported,
      created: this.#created,
      ...(this.#creatingFrom !== undefined && { creatingFrom: this.#creatingFrom }),
    }
  }

  /** The members that did not respond or lacked support at the last attempt to create the group. */
  awaited(name: string): readonly NodeName[] {
    return this.#awaited.get(name) ?? []
  }

  /** Calls `open` once the group exists. Returns at once. */
  openWhenSupported(name: string, open: OpenGroup): void {
    this.#pending.set(name, open)
    this.#polls = 0
    this.#task.wake()
  }

  /** Opens the groups that another member has created by now, and waits until they are open. */
  async refresh(): Promise<void> {
    await this.#attempt()
    await Promise.all(this.#opening)
  }

  /** Opens no further group, and waits for those that are being opened. */
  async close(): Promise<void> {
    this.#isClosed = true
    void this.#task.finish()
    await Promise.all(this.#opening)
  }

  /** Returns the delay before the next poll. The time limits of the read barrier and of the reports end an attempt. */
  async #poll(): Promise<number | undefined> {
    try {
      await this.#attempt()
    } catch (error) {
      this.#setup.failed(error)
      return undefined
    }
    if (this.#pending.size === 0) return undefined
    return backoffMs(POLL_MS_MIN, POLL_MS_MAX, this.#polls++ / POLLS_PER_DOUBLING)
  }

  /** Attempts run one at a time, because they share `#creatingFrom`. */
  #attempt(): Promise<void> {
    const attempt = this.#attempts.then(async () => {
      await this.loaded
      this.#openCreated()
      if (this.#pending.size === 0 || this.#isClosed) return
      await this.#create().finally(() => {
        this.#creatingFrom = undefined
      })
      this.#openCreated()
    })
    this.#attempts = attempt.catch(() => undefined)
    return attempt
  }

  async #create(): Promise<void> {
    const { nodeId, files, members, reportOf } = this.#setup
    const { voters, outgoing } = members()
    const from = idsOf(voters)
    this.#creatingFrom = from
    if (!(await this.#isCurrent(from))) return
    const others = voters.filter(({ id }) => id !== nodeId)
    const reports = (await Promise.all(others.map(reportOf))).map((report) => report?.optionalGroups)
    const isAgreed =
      outgoing.length === 0 &&
      others.length < voters.length &&
      reports.every((report) => (report?.creatingFrom ?? from) === from)
    const created = { ...this.#created }
    for (const name of this.#pending.keys()) {
      const lacking = others.filter((_, at) => !reports[at]?.supported.includes(name))
      const existing = reports.find((report) => report?.created[name])?.created[name]
      this.#awaited.set(name, lacking)
      if (existing) created[name] = existing
      else if (isAgreed && lacking.length === 0) created[name] = sorted(voters)
    }
    if (Object.keys(created).length === this.created.length || this.#isClosed) return
    const storing = storeGroups(files, created)
    this.#opening.push(storing.catch(() => undefined))
    await storing
    this.#created = created
  }

  /** False if the voters have changed, or if there is no majority to confirm them. */
  async #isCurrent(ids: string): Promise<boolean> {
    try {
      await this.#setup.readBarrier()
    } catch (error) {
      if (!isFenbuError(error)) throw error
      return false
    }
    return idsOf(this.#setup.members().voters) === ids
  }

  #openCreated(): void {
    for (const [name, open] of this.#pending) {
      const initial = this.#created[name]
      if (initial === undefined || this.#isClosed) continue
      this.#pending.delete(name)
      this.#awaited.delete(name)
      const voters = initial.map(({ id, address }) => ({ id: id as NodeId, address }))
      const isInitial = voters.some(({ id }) => id === this.#setup.nodeId)
      this.#opening.push(
        open(isInitial ? { voters, outgoing: [], learners: [] } : undefined).catch(this.#setup.failed),
      )
    }
  }
}

function sorted(members: readonly Member[]): NodeName[] {
  return members.map(({ id, address }) => ({ id, address })).sort((a, b) => (a.id < b.id ? -1 : 1))
}

function idsOf(members: readonly Member[]): string {
  return sorted(members)
    .map(({ id }) => id)
    .join()
}

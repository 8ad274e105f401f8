import { assert } from '../../../src/platform/base/index.ts'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import type { Entry } from '../../../src/protocols/consensus/index.ts'
import {
  CREATE_FLAGS,
  OPEN_ACL,
  operations as op,
  PASSWORD_BYTES,
} from '../../../src/protocols/zookeeper/index.ts'
import {
  CommandBatch,
  type CoordinationMachine,
  type CoordinationOutput,
  type Coordinator,
} from '../../../src/server/coordination/core/index.ts'
import { chunksOf, restoreFrom } from '../replicated-log/chunks.ts'
import type { LogMachine } from '../replicated-log/log-machine.ts'

/** The znodes that clients write, followed by the parents of ephemeral znodes and of rows. */
export const KEYS: readonly string[] = ['/a', '/b', '/c']
export const LIVE = '/live'
export const ROWS = '/rows'

/** The tree as the state machine of a log. Its coordinator receives the effects of entries. */
export class TreeMachine implements LogMachine {
  readonly #coordinator: Coordinator
  readonly #replaced: () => void

  constructor(coordinator: Coordinator, replaced: () => void) {
    this.#coordinator = coordinator
    this.#replaced = replaced
    createInitialNodes(coordinator.machine)
  }

  get state(): readonly Uint8Array[] {
    return chunksOf(this.#coordinator.machine)
  }

  /** Returns the entry's index to its proposer. */
  apply(entry: Entry): number {
    this.#coordinator.machine.apply(entry, this.#coordinator)
    return entry.index
  }

  restore(state: unknown): void {
    restoreFrom(this.#coordinator.machine, state as readonly Uint8Array[])
    this.#replaced()
  }

  read(): undefined {
    return undefined
  }

  copy(): never {
    assert(false, 'the tree model is not explored')
  }
}

/** Creates the initial znodes, identically on every node. */
function createInitialNodes(machine: CoordinationMachine): void {
  const batch = new CommandBatch()
  batch.connect({ sessionId: 1n, password: new Uint8Array(PASSWORD_BYTES), timeoutMs: 1, ticket: 0 })
  machine.apply(entryOf(batch), NO_OUTPUT)
  const session = machine.session(1n)!
  const request = new ByteWriter()
  let number = 0
  for (const path of [...KEYS, LIVE, ROWS]) {
    request.reset()
    op.create.request.write(request, { path, data: null, acl: OPEN_ACL, flags: CREATE_FLAGS.PERSISTENT })
    batch.operation(session, 1, ++number, op.create.code, request.view())
  }
  batch.close(session, 1, ++number)
  machine.apply(entryOf(batch), NO_OUTPUT)
}

function entryOf(batch: CommandBatch): Entry {
  return { type: 'data', index: 0, epoch: 0, wallMs: 0, leaseMs: 0, data: batch.take() } as unknown as Entry
}

const ignore = (): void => undefined
export const NO_OUTPUT: CoordinationOutput = {
  changed: ignore,
  replied: ignore,
  refused: ignore,
  sessionOpened: ignore,
  sessionResumed: ignore,
  sessionRefused: ignore,
  sessionClosed: ignore,
  ignored: ignore,
}

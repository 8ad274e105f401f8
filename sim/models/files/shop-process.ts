import { messageOpsOf, messageVerdict } from '../../../src/inbox/core/index.ts'
import { FileCoordinator } from './file-coordinator.ts'
import { FileOutbox } from './file-outbox.ts'
import { FILES } from './files-disk.ts'
import { BROKER, type Envelope, type Sale } from './files-types.ts'
import { Lifetime } from './lifetime.ts'
import type { Machine } from './machine.ts'
import { OpenFile } from './open-file.ts'
import { kindsOf, type Tables, withOutbox, withRow } from './tables.ts'

const OUTBOX = 0
const INBOX = 1
/** One message in this many is handled in two files, and so with two-phase commit. */
const TWO_FILES_EVERY = 5

/** An application that records sales, publishes them as events, and handles those events. */
export class ShopProcess {
  readonly lifetime: Lifetime
  readonly outbox: FileOutbox | undefined
  /** Set once the previous process's decision log has been synced. */
  coordinator: FileCoordinator | undefined

  constructor(machine: Machine, number: number, hasBroker: boolean) {
    const lifetime = new Lifetime(machine)
    const files = Array.from({ length: FILES }, (_, file) => new OpenFile(lifetime, file))
    const log = new OpenFile(lifetime, FILES + number)
    this.lifetime = lifetime
    this.outbox = hasBroker ? new FileOutbox(lifetime, files[OUTBOX]!) : undefined
    log.sync({
      resolve: () => {
        this.coordinator = new FileCoordinator(`${machine.host.node}.${number}`, lifetime, files, log)
      },
      reject: () => lifetime.die(),
    })
  }

  tick(): void {
    this.coordinator?.tick()
    this.outbox?.tick()
  }

  sell({ files, read, publishes, fails }: Sale, ended: (isCommitted: boolean) => void): void {
    const id = this.lifetime.machine.audit.nextSale()
    if (this.coordinator === undefined) ended(false)
    this.coordinator?.run({
      files,
      change(file, tables) {
        if (fails && file === files.at(-1)) return undefined
        if (publishes && file === OUTBOX)
          return withOutbox(withRow(tables, id, 'published'), [...tables.outbox, { id, dueMs: 0 }])
        return file === read ? tables : withRow(tables, id, 'sale')
      },
      ended: (isCommitted) => {
        if (isCommitted && publishes) this.outbox!.relay.wake()
        ended(isCommitted)
      },
    })
  }

  handle({ type, id }: Envelope): void {
    const { host, run } = this.lifetime.machine
    const files = id % TWO_FILES_EVERY === 0 ? [INBOX, INBOX + 1] : [INBOX]
    let isNew = false
    const pass = (tables: Tables): Tables | undefined => {
      const there = kindsOf(tables, id)
      const added = messageOpsOf(type).filter((mark) => !there.includes(mark))
      const verdict = messageVerdict(added)
      isNew = verdict === 'do'
      if (!isNew) this.lifetime.saw(verdict === 'skip' ? 'duplicate call' : 'id reused')
      return verdict === 'reused'
        ? undefined
        : added.reduce((marked, mark) => withRow(marked, id, mark), tables)
    }
    this.coordinator?.run({
      files,
      change(file, found) {
        const tables = file === INBOX ? pass(found) : found
        return tables && isNew && file === files.at(-1) ? withRow(tables, id, 'delivery') : tables
      },
      ended(isCommitted) {
        if (!isCommitted) return
        if (type === 'reuse') run.violated('another message under the same id is refused', `sale ${id}`)
        else host.send(BROKER, { type: 'acknowledge', id })
      },
    })
  }
}

import type { App } from 'fenbu'
import type { Lease } from 'fenbu/lock'
import type { Books } from '../books/books.ts'
import type { Guards } from '../guards.ts'
import type { JourneyLog } from '../journey-log.ts'
import type { RoleOptions } from '../role-options.ts'
import type { RunFolder } from '../run-folder.ts'
import type { Topics } from '../topics.ts'

/** The resources that a process shares among its roles. A role does not know whether it runs alone. */
export interface Workplace {
  readonly options: RoleOptions
  readonly folder: RunFolder
  readonly app: App<Lease>
  readonly topics: Topics
  readonly journeys: JourneyLog
  /** Returns the current governance statistics of the process. */
  guards(): Guards
  /** Opens the stores on first use. The process closes them. */
  books(): Promise<Books>
}

/** A started role. */
export interface Work {
  /** Its address or queue name. */
  readonly url: string
  /** Finishes the work that needs `app`, before `app` is closed. */
  drain?(): Promise<void>
  /** Releases resources after `app` is closed. */
  close?(): Promise<void>
}

import type { Assignment, Session } from '../engines/session.ts'
import type { SessionOrigin, SessionSetup } from './cluster.ts'

/** Gives each branch of a coordinator the output styles that the DAL's own connections to its source have needed. */
export class LentStyles implements SessionSetup {
  readonly #bySource = new Map<number, readonly Assignment[]>()

  prepare(session: Session, source: number, origin: SessionOrigin): Promise<void> | undefined {
    if (origin === 'lent' || origin === 'application') {
      const styles = this.#bySource.get(source)
      return styles && setAll(session, styles)
    }

    const { outputStyles } = session
    if (origin !== 'replica' && outputStyles.length > 0) this.#bySource.set(source, outputStyles)
    return undefined
  }
}

async function setAll(session: Session, styles: readonly Assignment[]): Promise<void> {
  for (const { name, literal } of styles) await session.set!(name, literal)
}

import { recogniseAcrossCopies } from './across-copies.ts'
import { FenbuError } from './error.ts'

/** An error that was rebuilt from a workflow's journal. It has lost its definition, which therefore recognises it by its code. */
export class RestoredError extends FenbuError {
  static {
    recogniseAcrossCopies(RestoredError, 'RestoredError')
  }
}

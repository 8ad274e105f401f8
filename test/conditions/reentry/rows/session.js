import { rows as callbacks } from '../../callbacks/rows/session.js'
import { rows as handles } from '../../closing/rows/session.js'
import { fromCallbacks, fromClosing } from '../borrowed.js'

export const rows = {
  ...fromCallbacks(callbacks),
  ...fromClosing(handles),
}

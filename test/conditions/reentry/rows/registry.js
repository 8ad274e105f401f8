import { rows as callbacks } from '../../callbacks/rows/registry.js'
import { rows as handles } from '../../closing/rows/registry.js'
import { fromCallbacks, fromClosing } from '../borrowed.js'

export const rows = {
  ...fromCallbacks(callbacks),
  ...fromClosing(handles),
}

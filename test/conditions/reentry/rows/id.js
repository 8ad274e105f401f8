import { rows as handles } from '../../closing/rows/id.js'
import { fromClosing } from '../borrowed.js'

export const rows = {
  ...fromClosing(handles),
}

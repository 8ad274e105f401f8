import { rulesFromCode } from 'fenbu/governance'
import { rows as callbacks } from '../../callbacks/rows/governance.js'
import { rows as handles } from '../../closing/rows/governance.js'
import { fromCallbacks, fromClosing } from '../borrowed.js'
import { notifiedOfClose } from '../owners.js'

export const rows = {
  ...fromCallbacks(callbacks, { run: { isSerial: true } }),
  ...fromClosing(handles),
  'a listener at the close of its rules': notifiedOfClose((listener) => {
    const rules = rulesFromCode({ format: 1, rules: [] })
    rules.subscribe(listener)
    return rules
  }),
}

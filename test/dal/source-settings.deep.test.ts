import { sessionRefusals } from './sessions.ts'
import { sourceSettings } from './source-settings.ts'

sourceSettings('mysql')
sessionRefusals('mysql')

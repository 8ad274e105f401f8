import { sessionRefusals } from './sessions.ts'

sessionRefusals('sqlite')

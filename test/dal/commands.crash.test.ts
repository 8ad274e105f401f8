import { commands } from './commands.ts'

commands('sqlite')

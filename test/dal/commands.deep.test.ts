import { commands } from './commands.ts'

commands('postgres')
commands('mariadb')

import { runCommand } from './command.ts'

process.exitCode = await runCommand(process.argv.slice(2), 'npm start --')

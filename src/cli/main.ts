#!/usr/bin/env node
import { escapeControls } from './escape.ts'
import { EXIT } from './exit.ts'
import { outputError, printMessage } from './output.ts'
import { run } from './run.ts'

// EPIPE means that the reader has exited, as in `fenbu services | head -1`. It is not an error.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') return
  printMessage(`fenbu: ${outputError(error).message}`, '  code     CLI_OUTPUT_FAILED')
  process.exit(EXIT.FAILED)
})

// Node prints warnings itself, and a server's warnings can quote names that clients chose.
process.prependListener('warning', (warning) => {
  Reflect.set(warning, 'message', escapeControls(warning.message))
})

process.exitCode = await run(process.argv.slice(2))

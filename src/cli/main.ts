#!/usr/bin/env node
import { constants } from 'node:os'
import { escapeControls } from '../platform/base/index.ts'
import { EXIT, outputError, printMessage, run } from '../tools/cli/index.ts'

// The kernel applies no default action to process 1 of a container, so a command without a handler would not end.
if (process.pid === 1)
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(128 + constants.signals[signal])
    })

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

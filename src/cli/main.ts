#!/usr/bin/env node
import { escapeControls } from './escape.ts'
import { run } from './run.ts'

// Whoever read the output is gone, as in `fenbu services | head -1`: nothing is left to be said.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error
})

// Node prints warnings itself, and those of a server quote names that clients chose.
process.prependListener('warning', (warning) => {
  Reflect.set(warning, 'message', escapeControls(warning.message))
})

process.exitCode = await run(process.argv.slice(2))

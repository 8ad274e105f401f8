import { onTestFinished, vi } from 'vitest'

/** Collects the process warnings until the test ends. */
export function emittedWarnings() {
  const warnings = []
  const emit = vi.spyOn(process, 'emitWarning')
  emit.mockImplementation(
    (problem, options) => void warnings.push({ problem: String(problem), type: options?.type }),
  )
  onTestFinished(() => emit.mockRestore())
  return warnings
}

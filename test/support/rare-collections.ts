// Trades memory for CPU time, in processes that run many tests or simulations.
import { setFlagsFromString } from 'node:v8'

export function collectRarely(): void {
  // These processes share few cores. Helper threads of the garbage collector would only wait for each other.
  setFlagsFromString('--no-parallel-scavenge')
  setFlagsFromString('--heap-growing-percent=300')
  // Each fragment allocates megabytes of buffers, and V8 would collect the whole heap after every 64 MiB of them.
  setFlagsFromString('--external-memory-accounted-in-global-limit')
}

// The name of the person who calls a command.
import { userInfo } from 'node:os'

export function userOf(env: NodeJS.ProcessEnv): string {
  // Behind sudo, the person is the one who called it.
  if (env.SUDO_USER) return env.SUDO_USER
  try {
    return userInfo().username
  } catch {
    // In a container, the user may have no name.
    return 'fastify-seata'
  }
}

#!/bin/bash
# Runs fastify-seata in the image. Linux drops a signal for which process 1 has no handler, and Node.js must load
# before it can set one. So a server runs as the child of this shell, which is ready at once.
# It must be bash: other shells drop variables with dots in their names, such as seata.store.mode.
case " $* " in
  *' --check '*) exec fastify-seata "$@" ;;
  ' start '* | ' node '* | ' gateway '* | ' -'*) ;;
  *) exec fastify-seata "$@" ;;
esac

stop() {
  interrupted=yes
  [ "$!" ] || exit 0
  # A child that is still a copy of this shell would swallow the signal. Only the name tells them apart under an
  # emulator, as on Apple's processors, where all processes have the same executable.
  read -r own < /proc/$$/comm
  read -r child < /proc/$!/comm || return 0
  [ "$child" != "$own" ] || exit 0
  kill -s "$1" $!
} 2> /dev/null
# As if it were process 1, the server gets only the signals that it handles. Others would end it like a crash.
forward() {
  interrupted=yes
  while read -r field mask; do
    [ "$field" = SigCgt: ] && ((0x$mask >> ($1 - 1) & 1)) && kill -n "$1" $!
  done < /proc/$!/status
} 2> /dev/null
for signal in TERM INT; do trap "stop $signal" $signal; done
# SIGHUP, SIGQUIT, SIGUSR1 and SIGUSR2, which Node.js can use for its debugger and its reports.
for signal in 1 3 10 12; do trap "forward $signal" $signal; done

# Without a session of its own, the server would get Ctrl-C twice. Without the redirection, it would lose its input.
exec 3<&0
setsid fastify-seata "$@" <&3 3<&- &
while true; do
  interrupted=
  wait $!
  code=$?
  [ "$interrupted" ] && [ $code -gt 128 ] || break
done
# These mean that SIGINT or SIGTERM has ended the server before it had anything to close.
case $code in 130 | 143) exit 0 ;; *) exit $code ;; esac

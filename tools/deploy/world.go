//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/tools/rig/network"
)

const (
	maxHosts   = 5
	clientHost = 0   // this host also runs the name server
	imageUser  = 900 // the image's user id, and also its group id
)

// world is the network, and the directory with all volumes and logs.
type world struct {
	dir string
	options
	image   image
	net     *network.Network
	names   *nameServer
	fail    context.CancelCauseFunc // ends the scenario
	running sync.WaitGroup          // goroutines that use the network

	mu    sync.Mutex // guards spare
	spare int        // the position in the network whose address was freed last
}

func openWorld(o options, fail context.CancelCauseFunc) (w *world, err error) {
	w = &world{options: o, fail: fail, spare: maxHosts + 1}
	if w.image, err = readImage(); err != nil {
		return nil, err
	}
	if w.dir, err = os.MkdirTemp("", "walle-deploy-"); err != nil {
		return nil, err
	}
	if w.net, err = network.Open(maxHosts, nil); err != nil {
		return nil, err
	}
	if w.names, err = serveNames(w); err != nil {
		return nil, errors.Join(err, w.net.Close())
	}
	return w, nil
}

func (w *world) close() error {
	err := w.names.socket.Close()
	w.running.Wait()
	return errors.Join(err, w.net.Close())
}

// readdress moves a host to the address that another host freed last, and returns that address.
func (w *world) readdress(host int) (string, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	place := w.spare
	w.spare = w.net.Places()[host]
	return network.PeerIP(place), w.net.Move(host, place)
}

// volume returns a directory that the image's user can write to.
func (w *world) volume(name string) (string, error) {
	dir := filepath.Join(w.dir, name)
	return dir, errors.Join(os.MkdirAll(dir, 0o770), os.Chown(dir, 0, imageUser), os.Chmod(dir, os.ModeSetgid|0o770))
}

// container is a process of the image.
type container struct {
	name    string // its host name, and the name of its log
	host    int
	old     bool // it has the program of the earlier release
	command []string
	env     []string // variables in addition to those of the image
	mounts  []mount
}

type mount struct {
	source, target string
	readOnly       bool
}

// enterImage is a shell script that builds a root file system from this machine's programs and the container's mounts,
// and runs a command in it. It runs in its own mount namespace, so the mounts disappear with the command. Its
// arguments are triples of a source, a target and a mode, then "--", then the command.
const enterImage = `
mount -t tmpfs -o mode=755 image "$root"
cd "$root"
mkdir -p usr dev proc etc opt/bin ".$workdir"
for dir in bin lib lib64; do ln -s usr/$dir $dir; done
touch dev/null opt/bin/walle
mount --bind -o ro /usr usr
mount --bind /dev/null dev/null
mount --bind -o ro "$program" opt/bin/walle
mount -t proc proc proc
printf '%s\n' "$resolver" >etc/resolv.conf
echo 'hosts: dns' >etc/nsswitch.conf
while [ "$1" != -- ]; do
	if [ -d "$1" ]; then mkdir -p ".$2"; else install -D /dev/null ".$2"; fi
	mount --bind -o "$3" "$1" ".$2"
	shift 3
done
shift
mount -o remount,ro "$root"
hostname "$name"
exec chroot . setpriv --reuid "${user%:*}" --regid "${user#*:}" --clear-groups --pdeathsig KILL \
	env -i -C "$workdir" PATH=/opt/bin:/usr/bin "$@"`

func (w *world) log(name string) string { return filepath.Join(w.dir, name+".log") }

// start starts a container, whose output is appended to its log.
func (w *world) start(c container) (p *launch.Process, err error) {
	root, err := w.volume("root")
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("unshare", "--mount", "--uts", "--propagation", "private", "sh", "-ec", enterImage, "sh")
	for _, m := range c.mounts {
		cmd.Args = append(cmd.Args, m.source, m.target, map[bool]string{false: "rw", true: "ro"}[m.readOnly])
	}
	cmd.Args = append(append(append(append(cmd.Args, "--"), w.image.env...), c.env...), c.command...)
	program := w.program
	if c.old {
		program = w.oldProgram
	}
	cmd.Env = append(os.Environ(), "root="+root, "name="+c.name, "program="+program,
		"user="+w.image.user, "workdir="+w.image.workdir, "resolver="+resolverConfig())
	err = w.net.Within(c.host, func() (err error) {
		p, err = launch.Start(cmd, w.log(c.name))
		return err
	})
	return p, err
}

// execute runs a container until it exits, and returns its output. No other container may use the same name meanwhile.
func (w *world) execute(ctx context.Context, c container) (string, error) {
	if err := os.RemoveAll(w.log(c.name)); err != nil {
		return "", err
	}
	p, err := w.start(c)
	if err != nil {
		return "", err
	}
	defer context.AfterFunc(ctx, p.Kill)()
	err = p.Wait()
	out, _ := os.ReadFile(w.log(c.name)) // the log was just written, so it exists
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", strings.Join(c.command, " "), err, out)
	}
	return strings.TrimSpace(string(out)), err
}

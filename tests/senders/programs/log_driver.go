// Sends stdin through a log driver of Docker, as its engine sends the output of a container.
//
//	log-driver DRIVER CONTAINER [OPTION=VALUE]...
package main

import (
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/docker/docker/daemon/logger"
	_ "github.com/docker/docker/daemon/logger/fluentd"
	_ "github.com/docker/docker/daemon/logger/gelf"
	_ "github.com/docker/docker/daemon/logger/splunk"
	_ "github.com/docker/docker/daemon/logger/syslog"
)

func main() {
	name := os.Args[1]
	options := map[string]string{}
	for _, option := range os.Args[3:] {
		key, value, _ := strings.Cut(option, "=")
		options[key] = value
	}
	check(logger.ValidateLogOpts(name, options))

	create, err := logger.GetLogDriver(name)
	check(err)
	driver, err := create(logger.Info{
		Config:              options,
		ContainerID:         strings.Repeat("5f0c9a7e", 8),
		ContainerName:       "/" + os.Args[2],
		ContainerEntrypoint: "java",
		ContainerImageID:    "sha256:" + strings.Repeat("b41d63e2", 8),
		ContainerImageName:  "shop:1.4.0",
		ContainerCreated:    time.Now(),
		DaemonName:          "docker",
	})
	check(err)

	copier := logger.NewCopier(map[string]io.Reader{"stdout": os.Stdin}, driver)
	copier.Run()
	copier.Wait()
	check(driver.Close())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// Runs govmomi's vSphere simulator until stdin closes. Usage: main HOST:PORT [vcenter]
package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"os"
	"sync"
	"time"

	"github.com/vmware/govmomi/simulator"
	"github.com/vmware/govmomi/vim25/methods"
	"github.com/vmware/govmomi/vim25/mo"
	"github.com/vmware/govmomi/vim25/soap"
	"github.com/vmware/govmomi/vim25/types"
)

// autoStartManager implements a host's autostart list, which govmomi's simulator lacks.
type autoStartManager struct{ mo.HostAutoStartManager }

func (list *autoStartManager) ReconfigureAutostart(call *types.ReconfigureAutostart) soap.HasFault {
	if call.Spec.Defaults != nil {
		list.Config.Defaults = call.Spec.Defaults
	}
	changed := map[types.ManagedObjectReference]types.AutoStartPowerInfo{}
	for _, entry := range append(list.Config.PowerInfo, call.Spec.PowerInfo...) {
		changed[entry.Key] = entry
	}
	list.Config.PowerInfo = nil
	for _, entry := range changed {
		list.Config.PowerInfo = append(list.Config.PowerInfo, entry)
	}
	return &methods.ReconfigureAutostartBody{Res: &types.ReconfigureAutostartResponse{}}
}

func main() {
	model := simulator.ESX()
	if len(os.Args) > 2 {
		model = simulator.VPX()
	}
	must(model.Create())
	defer model.Remove()
	for _, found := range simulator.Map.All("HostSystem") {
		host := found.(*simulator.HostSystem)
		list := &autoStartManager{}
		list.Self = types.ManagedObjectReference{Type: "HostAutoStartManager", Value: "boot-list-" + host.Self.Value}
		simulator.Map.Put(list)
		host.ConfigManager.AutoStartManager = &list.Self
	}
	model.Service.Listen = &url.URL{Host: os.Args[1], User: url.UserPassword("berth", "right")}
	model.Service.TLS = &tls.Config{Certificates: []tls.Certificate{certificate(os.Args[1])}}
	server := model.Service.NewServer()
	defer server.Close()
	server.Config.Handler = oneAtATime(server.Config.Handler)
	fmt.Println("ready", server.URL.Host)
	io.Copy(io.Discard, os.Stdin)
}

// oneAtATime serializes requests, because the simulator adds a new machine to the inventory before it has a name.
func oneAtATime(handler http.Handler) http.Handler {
	var lock sync.Mutex
	return http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		lock.Lock()
		defer lock.Unlock()
		handler.ServeHTTP(response, request)
	})
}

// certificate returns a self-signed certificate, like that of a new ESX host.
func certificate(listen string) tls.Certificate {
	host, _, err := net.SplitHostPort(listen)
	must(err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{net.ParseIP(host)}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature}
	raw, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	must(err)
	return tls.Certificate{Certificate: [][]byte{raw}, PrivateKey: key}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

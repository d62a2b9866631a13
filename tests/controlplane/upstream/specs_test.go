// Package upstream selects Kubernetes' own e2e specs of the controllers that this project replaces.
// `.ci/full upstream` runs them.
package upstream

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"
	"github.com/onsi/gomega"
	_ "k8s.io/kubernetes/test/e2e/apps" // Registers the specs.
	"k8s.io/kubernetes/test/e2e/framework"
	"k8s.io/kubernetes/test/utils/image"
)

const focus = `\[sig-apps\] (Job|CronJob|TTLAfterFinished) `

// The specs that do not run, each by a part of its name, with the reason.
var leftOut = map[string]string{
	"[FeatureGate:WorkloadWithJob]": "the gate is off by default, and this controller does not implement it",
}

var expected = flag.Int("specs", 0, "how many specs must run and pass")

func TestMain(m *testing.M) {
	framework.RegisterCommonFlags(flag.CommandLine)
	framework.RegisterClusterFlags(flag.CommandLine)
	flag.Parse()
	if framework.TestContext.ListImages {
		fmt.Println(image.GetE2EImage(image.BusyBox))
		fmt.Println(image.GetE2EImage(image.Pause))
		return
	}
	framework.AfterReadingAllFlags(&framework.TestContext)
	os.Exit(m.Run())
}

func TestSpecs(t *testing.T) {
	suite, reporter := ginkgo.GinkgoConfiguration()
	suite.FocusStrings = []string{focus}
	for name := range leftOut {
		suite.SkipStrings = append(suite.SkipStrings, regexp.QuoteMeta(name))
	}
	gomega.RegisterFailHandler(ginkgo.Fail)
	ginkgo.RunSpecs(t, "upstream", suite, reporter)
}

// Ginkgo itself accepts a spec that skips itself, and a selection that has shrunk.
var _ = ginkgo.ReportAfterSuite("the expected number of specs has passed", func(report ginkgo.Report) {
	for name, reason := range leftOut {
		fmt.Printf("left out: %s (%s)\n", name, reason)
	}
	selected := report.PreRunStats.SpecsThatWillRun
	passed := report.SpecReports.WithLeafNodeType(types.NodeTypeIt).CountWithState(types.SpecStatePassed)
	summary := fmt.Sprintf("%d of %d selected specs passed, and %d are expected", passed, selected, *expected)
	if passed != *expected || selected != *expected {
		ginkgo.Fail(summary)
	}
	ginkgo.AddReportEntry(summary)
})

// Package volcano runs Volcano's own CronJob specs, and checks that they have tested this controller.
// `.ci/full volcano` runs it.
package volcano

import (
	"flag"
	"fmt"
	"regexp"
	"sync"
	"testing"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"
	"github.com/onsi/gomega"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	batch "volcano.sh/apis/pkg/apis/batch/v1alpha1"
	"volcano.sh/apis/pkg/client/clientset/versioned"
	"volcano.sh/apis/pkg/client/informers/externalversions"
	_ "volcano.sh/volcano/test/e2e/cronjob" // Registers the specs.
	"volcano.sh/volcano/test/e2e/util"
)

var expected = flag.Int("specs", 0, "how many specs must run and pass")

var (
	anyFailure  = regexp.MustCompile(``)
	noActiveJob = regexp.MustCompile(`Expected\s+<int>: 0\s+to equal\s+<int>: 1`)
)

// The specs that may pass at the second attempt, and after which failure. Their polls can fall between the end of a Job
// and the deletion of an older one, or between one active Job and the next. Two active Jobs are never excused.
var mayRetry = map[string]*regexp.Regexp{
	"delete finished and suc jobs with limit":  anyFailure,
	"delete finished and fail jobs with limit": anyFailure,
	"CronJob with forbid concurrency":          noActiveJob,
	"CronJob with replace concurrency":         noActiveJob,
}

func TestSpecs(t *testing.T) {
	config, err := clientcmd.BuildConfigFromFlags("", util.KubeconfigPath(util.HomeDir()))
	if err != nil {
		t.Fatal(err)
	}
	util.KubeClient, util.VcClient = kubernetes.NewForConfigOrDie(config), versioned.NewForConfigOrDie(config)
	suite, reporter := ginkgo.GinkgoConfiguration()
	// Ginkgo can only retry all specs. The report below rejects the retries that mayRetry does not allow.
	suite.FlakeAttempts = 2
	gomega.RegisterFailHandler(ginkgo.Fail)
	ginkgo.RunSpecs(t, "volcano", suite, reporter)
}

// The specs delete their Jobs, so the first process watches them from before the first spec until after the last.
var _ = ginkgo.SynchronizedBeforeSuite(func() {
	var mutex sync.Mutex
	jobsByCreator := map[string]int{}
	count := func(job any) {
		mutex.Lock()
		defer mutex.Unlock()
		jobsByCreator[job.(*batch.Job).ManagedFields[0].Manager]++
	}
	informer := externalversions.NewSharedInformerFactory(util.VcClient, 0).Batch().V1alpha1().Jobs().Informer()
	gomega.Expect(informer.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: count})).Error().NotTo(gomega.HaveOccurred())
	go informer.Run(make(chan struct{}))
	gomega.Eventually(informer.HasSynced, "1m").Should(gomega.BeTrue())

	ginkgo.DeferCleanup(func() {
		mutex.Lock()
		defer mutex.Unlock()
		summary := fmt.Sprint("Jobs by their creator: ", jobsByCreator)
		if len(jobsByCreator) != 1 || jobsByCreator["cronjob-controller"] == 0 {
			ginkgo.Fail(summary)
		}
		ginkgo.AddReportEntry(summary)
	})
}, func() {})

var _ = ginkgo.ReportAfterSuite("only specs that race with a poll were retried", func(report ginkgo.Report) {
	for _, spec := range report.SpecReports {
		if spec.NumAttempts < 2 {
			continue
		}
		failure := spec.AdditionalFailures[0].Failure.Message
		summary := fmt.Sprintf("%q was retried. %s", spec.LeafNodeText, failure)
		if excuse := mayRetry[spec.LeafNodeText]; excuse == nil || !excuse.MatchString(failure) {
			ginkgo.Fail(summary)
		}
		ginkgo.AddReportEntry(summary)
	}
})

var _ = ginkgo.ReportAfterSuite("the expected number of specs has passed", func(report ginkgo.Report) {
	selected := report.PreRunStats.SpecsThatWillRun
	passed := report.SpecReports.WithLeafNodeType(types.NodeTypeIt).CountWithState(types.SpecStatePassed)
	summary := fmt.Sprintf("%d of %d selected specs passed, and %d are expected", passed, selected, *expected)
	if passed != *expected || selected != *expected {
		ginkgo.Fail(summary)
	}
	ginkgo.AddReportEntry(summary)
})

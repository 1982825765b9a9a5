package archive

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	credentialSources  = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a profile in ~/.aws/credentials, a web identity, a container role, or --instance-role"
	credentialsTimeout = 10 * time.Second
)

var errCredentials = errors.New("no S3 credentials")

// credentialFinder chooses whose keys sign the requests.
type credentialFinder struct {
	chosen       *profile // its region and endpoints also hold for its source profiles
	instanceRole bool
	transport    *http.Transport
}

// find returns the first source that is set up, or nil. A default profile whose own keys do not
// work is passed over, unless the environment names it.
func (f credentialFinder) find() (*credentials.Credentials, error) {
	p := f.chosen
	named := chosenProfile() != ""
	env := credentials.NewEnvAWS()
	switch {
	case p.assumesRole() && p.settings["credential_source"] == "Environment":
		return f.assumeRole(p, 1)
	case hasKeys(env):
		return env, nil
	case named && p.fault != nil:
		return nil, p.fault
	case p.assumesRole():
		return f.assumeRole(p, 1)
	case p.providesKeys() && !p.hasWebIdentity():
		if creds, err := p.ownKeys(); err == nil || named {
			return creds, err
		}
	}
	if r := f.findRole(p); r != nil {
		return credentials.New(r), nil
	}
	return nil, nil
}

func hasKeys(creds *credentials.Credentials) bool {
	v, err := creds.GetWithContext(nil)
	return err == nil && !v.SignerType.IsAnonymous()
}

// role fetches temporary credentials, and again before they expire.
type role struct {
	credentials.IAM
	source string
}

// The sources of a role, as errors name them.
const (
	fromWebIdentity = "the web identity"
	fromContainer   = "the container's role"
	fromInstance    = "the instance's role"
)

// findRole repeats the library's order of choice, because the library asks the instance
// metadata service whenever it finds nothing else.
func (f credentialFinder) findRole(p *profile) *role {
	r := new(role)
	r.EKSIdentity.TokenFile = p.get("web_identity_token_file")
	r.EKSIdentity.RoleARN = p.get("role_arn")
	r.EKSIdentity.RoleSessionName = p.get("role_session_name")
	direct := f.transport.Clone()
	direct.Proxy = nil // link-local services cannot be reached through one
	r.Client = &http.Client{Transport: direct, Timeout: credentialsTimeout}
	switch {
	case r.EKSIdentity.TokenFile != "":
		r.source = fromWebIdentity
		r.Client.Transport = f.transport
		r.Endpoint = f.chosen.stsURL()
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "", os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		r.source = fromContainer
	case f.instanceRole:
		r.source = fromInstance
		r.Endpoint = strings.TrimSuffix(f.chosen.get("ec2_metadata_service_endpoint"), "/")
	default:
		return nil
	}
	return r
}

// RetrieveWithCredContext names the source in its error.
func (r *role) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	v, err := r.IAM.RetrieveWithCredContext(cc)
	if err != nil {
		err = fmt.Errorf("%w from %s: %.300q", errCredentials, r.source, err.Error())
	}
	return v, err
}

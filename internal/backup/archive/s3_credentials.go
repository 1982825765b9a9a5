package archive

import (
	"cmp"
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

// s3Credentials chooses the first source that is set up. It returns anonymous credentials and
// false if there is none.
func s3Credentials(profile map[string]string, instanceRole bool, transport *http.Transport) (*credentials.Credentials, bool, error) {
	if name := os.Getenv("AWS_PROFILE"); name != "" && !hasKeys(credentials.NewEnvAWS()) {
		named, err := readNamedProfile(name)
		if err != nil {
			return nil, false, err
		}
		if named.providesKeys() {
			creds := credentials.New(named)
			_, err := creds.GetWithContext(nil)
			return creds, true, err
		}
		profile = named.settings
	}
	static := credentials.NewChainCredentials([]credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}})
	if hasKeys(static) {
		return static, true, nil
	}
	if r := findRole(profile, instanceRole, transport); r != nil {
		return credentials.New(r), true, nil
	}
	return static, false, nil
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

// findRole repeats the library's order of choice, because the library asks the instance
// metadata service whenever it finds nothing else.
func findRole(profile map[string]string, instanceRole bool, transport *http.Transport) *role {
	r := new(role)
	r.Region = s3Region(profile)
	r.EKSIdentity.TokenFile, r.EKSIdentity.RoleARN = profile["web_identity_token_file"], profile["role_arn"]
	direct := transport.Clone()
	direct.Proxy = nil // link-local services cannot be reached through one
	r.Client = &http.Client{Transport: direct, Timeout: credentialsTimeout}
	switch {
	case cmp.Or(os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), r.EKSIdentity.TokenFile) != "":
		r.source, r.Client.Transport = "the web identity", transport
		r.Endpoint = cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL"), profile["endpoint_url"])
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "", os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		r.source = "the container's role"
	case instanceRole:
		r.source, r.Endpoint = "the instance's role", strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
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

package archive

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// maxRoleChain bounds the roles that are assumed one from another, and so ends a circle.
const maxRoleChain = 10

// hasWebIdentity says whether the profile's role is asked for with a token.
func (p *profile) hasWebIdentity() bool {
	if p.settings["role_arn"] == "" {
		return false
	}
	return p.settings["web_identity_token_file"] != "" || p.get("web_identity_token_file") != "" && !p.providesKeys()
}

// assumesRole says whether the profile's role is asked for with other credentials.
func (p *profile) assumesRole() bool { return p.settings["role_arn"] != "" && !p.hasWebIdentity() }

// assumeRole returns the credentials of a profile's role_arn. The chosen profile has the depth 1.
func (f credentialFinder) assumeRole(p *profile, depth int) (*credentials.Credentials, error) {
	seconds, err := strconv.Atoi(cmp.Or(p.settings["duration_seconds"], "3600"))
	switch {
	case err != nil || seconds <= 0:
		return nil, p.errorf("duration_seconds must be a positive number")
	case p.settings["mfa_serial"] != "":
		return nil, p.errorf("its role needs an MFA code: set the keys that `aws configure export-credentials --format env` prints")
	case depth > maxRoleChain:
		return nil, p.errorf("source_profile leads in a circle, or through over %d roles: end it at a profile with keys", maxRoleChain)
	}
	source, err := f.sourceOf(p, depth)
	if err != nil {
		return nil, err
	}
	r := &assumedRole{profile: p, source: source}
	r.Client = &http.Client{Transport: f.transport, Timeout: credentialsTimeout}
	r.STSEndpoint = f.chosen.stsURL()
	r.Options = credentials.STSAssumeRoleOptions{
		RoleARN:         p.settings["role_arn"],
		RoleSessionName: cmp.Or(p.settings["role_session_name"], "shardkv"),
		ExternalID:      p.settings["external_id"],
		DurationSeconds: seconds,
		Location:        f.chosen.regionOrDefault(),
	}
	return credentials.New(r), nil
}

// sourceOf returns the credentials that ask for a profile's role.
func (f credentialFinder) sourceOf(p *profile, depth int) (*credentials.Credentials, error) {
	name := p.settings["source_profile"]
	switch {
	case name != "" && p.settings["credential_source"] != "":
		return nil, p.errorf("it has both source_profile and credential_source: remove one")
	case p.settings["credential_source"] != "":
		return f.credentialSource(p)
	case !p.providesKeys():
		return nil, p.errorf("role_arn needs source_profile, credential_source or web_identity_token_file")
	case name == "" || name == p.name:
		return p.ownKeys()
	}
	source, err := readProfile(name)
	switch {
	case err != nil:
		return nil, err
	case source.fault != nil:
		return nil, source.fault
	case source.settings["role_arn"] == "" || source.settings["aws_access_key_id"] != "": // Keys end a chain.
		return source.ownKeys()
	case source.hasWebIdentity():
		return credentials.New(f.findRole(source)), nil
	}
	return f.assumeRole(source, depth+1)
}

func (f credentialFinder) credentialSource(p *profile) (*credentials.Credentials, error) {
	env := credentials.NewEnvAWS()
	r := f.findRole(p)
	name := p.settings["credential_source"]
	switch {
	case name == "Environment" && hasKeys(env):
		return env, nil
	case name == "EcsContainer" && r != nil && r.source == fromContainer,
		name == "Ec2InstanceMetadata" && r != nil && r.source == fromInstance:
		return credentials.New(r), nil
	}
	return nil, p.errorf("the credential_source %.40q is not available: use Environment with both keys, "+
		"EcsContainer with a container's role, or Ec2InstanceMetadata with --instance-role and no other role", name)
}

// assumedRole takes the present keys of its source for each renewal, since those may expire too.
type assumedRole struct {
	credentials.STSAssumeRole
	profile *profile
	source  *credentials.Credentials
}

// RetrieveWithCredContext returns a pair of keys or an error.
func (r *assumedRole) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	keys, err := r.source.GetWithContext(cc)
	if err != nil {
		return credentials.Value{}, err
	}
	r.Options.AccessKey = keys.AccessKeyID
	r.Options.SecretKey = keys.SecretAccessKey
	r.Options.SessionToken = keys.SessionToken
	v, err := r.STSAssumeRole.RetrieveWithCredContext(cc)
	if err != nil {
		return v, r.profile.errorf("%.300q: check its role_arn, and that the role trusts its source", err.Error())
	}
	if v.AccessKeyID == "" || v.SecretAccessKey == "" {
		return v, r.profile.errorf("STS has sent no keys for its role_arn: check the endpoint of STS")
	}
	return v, nil
}

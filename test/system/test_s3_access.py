#!/usr/bin/python3
"""Bucket policies, sign-in, CORS and forms. Settings go through one gateway, and are tested through another."""
import contextlib
import http.client
import json
import os
import ssl
import time
from pathlib import Path

import boto3
import botocore.config
import urllib3

from harness import Cluster, check, eventually, need, say, sh, write
from s3_provider import Provider
from s3_tools import connect, gateway, make_certificate, refused, with_key

need("openssl")
APP = "https://app.example.org"


def bucket(name: str, *keys: str) -> Path:
    admin.create_bucket(Bucket=name)
    for key in keys:
        admin.put_object(Bucket=name, Key=key, Body=key.encode())
    return Path(c.mount, "s3", name)


def statement(effect: str, who: str, action: str, resource: str, **conditions: dict) -> dict:
    return {"Effect": effect, "Principal": {"AWS": who}, "Action": [f"s3:{a}" for a in action.split()],
            "Resource": f"arn:aws:s3:::{resource}", "Condition": conditions}


def set_policy(name: str, *statements: dict) -> None:
    admin.put_bucket_policy(Bucket=name, Policy=json.dumps({"Version": "2012-10-17", "Statement": statements}))


def unsigned(method: str, target: str, body: bytes = b"", **headers: str) -> http.client.HTTPResponse:
    with one.connect() as connection:
        connection.request(method, target, body, {name.replace("_", "-"): value for name, value in headers.items()})
        reply = connection.getresponse()
        reply.body = reply.read()
        return reply


@contextlib.contextmanager
def version_2(client):
    """Makes `client` presign as boto3 does by default."""
    def choose(signature_version: str, **_: object) -> str:
        return signature_version.replace("s3v4-", "s3-")

    client.meta.events.register_first("choose-signer.s3", choose)
    yield
    client.meta.events.unregister("choose-signer.s3", choose)


def url_v2(client, operation: str, seconds: int = 600, **arguments: object) -> str:
    with version_2(client):
        url = client.generate_presigned_url(operation, arguments, seconds)
    check("AWSAccessKeyId=" in url, url)
    return url.removeprefix(one.url)


def a_policy_publishes_objects() -> None:
    top = bucket("site", "public/a", "private")
    c.cairn("snapshot", "create", str(top), "old")
    refused("AccessDenied", one.s3.put_bucket_policy, Bucket="site", Policy="{}")
    refused("MalformedPolicy", admin.put_bucket_policy, Bucket="site", Policy="{}")
    for _ in range(5):
        check(unsigned("GET", "/site/public/a").status == 403, "without a policy, nothing is public")
        set_policy("site", statement("Allow", "*", "GetObject", "site/*public/*"))
        check(unsigned("GET", "/site/public/a?v=3").body == b"public/a", "a policy applies at once")
        admin.delete_bucket_policy(Bucket="site")
    refused("NoSuchBucketPolicy", admin.get_bucket_policy, Bucket="site")
    set_policy("site", statement("Allow", "*", "GetObject", "site/*public/*"), statement("Allow", "*", "PutObject", "site/in/*"))
    for target in ("/", "/absent/k", "/site", "/site?policy", "/site/private", "/site/.snap/old/public/a", "/site/public/a?tagging",
                   "/site/public/a?versionId=null", "/site/public/a?response-content-type=text/html"):
        check(unsigned("GET", target).status == 403, f"{target} is not public")
    write(top / "public/mounted.SVG", b"")
    one.signed("PUT", "/site/public/uploaded.svg")
    types = [unsigned("GET", f"/site/public/{name}").getheader("Content-Type") for name in ("mounted.SVG", "uploaded.svg")]
    check(types == ["image/svg+xml", "application/octet-stream"], f"only a file from a mount gets its type by name: {types}")
    admin.copy_object(Bucket="site", Key="public/copy", CopySource="site/public/mounted.SVG")
    copy = unsigned("GET", "/site/public/copy")
    check(copy.getheader("Content-Type") == types[0] and "sandbox" in copy.getheader("Content-Security-Policy"), "so does its copy")
    check(unsigned("GET", "/site/public/../private").status == 404, "a key has one spelling")
    check(unsigned("PUT", "/site/public/a").status == unsigned("PUT", "/new").status == 403, "reading is not writing")
    for header in ({"x_amz_copy_source": "site/private"}, {"x_amz_tagging": "a=b"}, {"if_match": "0"},
                   {"x_amz_object_lock_legal_hold": "ON"}):
        check(unsigned("PUT", "/site/in/k", **header).status == 403, f"{header} needs a further right")
    check(unsigned("POST", "/site?delete").status == 403, "no statement allows a deletion")
    check(unsigned("PUT", "/site/in/k", b"x").status == 200, "an unsigned upload")
    check("s3-anonymous" in c.admin("audit", "search", "--path", "/s3/site/in/k"), "the audit trail")

    check(unsigned("GET", "/public/a", host="site.S3.example.org:80").body == b"public/a", "the host names the bucket")
    check(one.signed("GET", "/private", host="site.s3.example.org")[1] == b"private", "also in a signed request")
    check(one.signed("GET", "/site/private", host="s3.example.org")[1] == b"private", "the path still names it")

    set_policy("site", statement("Allow", "*", "ListBucketVersions", "site", Null={"s3:prefix": True}))
    for query, status in (("", 200), ("&prefix=p", 403), ("&key-marker=.snap/old/private", 403)):
        check(unsigned("GET", f"/site?versions{query}").status == status, f"a listing with {query}")


def a_denial_has_no_way_around() -> None:
    top = bucket("deny", "secret/a", "open")
    c.cairn("snapshot", "create", str(top), "old")
    set_policy("deny", statement("Deny", "default", "GetObject DeleteObject", "deny/secret/*"), statement("Allow", "reader", "*", "deny/*"))
    for at in ({"Key": "secret/a"}, {"Key": "secret/a", "VersionId": "null"}, {"Key": ".snap/old/secret/a"}):
        refused("AccessDenied", one.s3.get_object, Bucket="deny", **at)
        refused("AccessDenied", one.s3.copy_object, Bucket="site", Key="copy", CopySource={"Bucket": "deny", **at})
    asked = [{"Key": "open"}, {"Key": "secret/a"}, {"Key": "secret/a", "VersionId": "null"}, {"Key": "./secret/a"}, {"Key": "/secret/a"}]
    one.s3.delete_objects(Bucket="deny", Delete={"Objects": asked})
    check((top / "secret/a").exists() and not (top / "open").exists(), "each key of a deletion is checked")
    reader = one.client("reader", "reader" * 4)
    reader.head_object(Bucket="deny", Key="secret/a")
    refused("AccessDenied", reader.put_object, Bucket="deny", Key="k")

    set_policy("deny", statement("Deny", "*", "*", "deny*", Bool={"aws:SecureTransport": False}, IpAddress={"aws:SourceIp": "127.0.0.0/8"}))
    refused("AccessDenied", one.s3.list_objects_v2, Bucket="deny")
    two.s3.list_objects_v2(Bucket="deny")
    top.rename(top.with_name("moved"))  # its policy names another bucket
    refused("AccessDenied", two.s3.list_objects_v2, Bucket="moved")
    admin.delete_bucket_policy(Bucket="moved")
    one.s3.list_objects_v2(Bucket="moved")


def reading_an_object_does_not_show_its_settings() -> None:
    admin.create_bucket(Bucket="held", ObjectLockEnabledForBucket=True)
    admin.put_object(Bucket="held", Key="k", Tagging="a=b", ObjectLockLegalHoldStatus="ON", ObjectLockMode="GOVERNANCE",
                     ObjectLockRetainUntilDate=int(time.time()) + 600)
    for action, expected in (("GetObject", 0), ("GetObject*", 4)):
        set_policy("held", statement("Allow", "*", action, "held/*"))
        shown = [name for name in unsigned("GET", "/held/k").headers if name.startswith(("x-amz-tagging", "x-amz-object-lock"))]
        check(len(shown) == expected, f"{action}: {shown}")
    for actions, directive, status in (("GetObject PutObject*", "COPY", 403), ("GetObject* PutObject", "COPY", 403),
                                       ("GetObject* PutObject*", "COPY", 200), ("GetObject PutObject", "REPLACE", 200)):
        set_policy("held", statement("Allow", "*", actions, "held/*"))
        reply = unsigned("PUT", "/held/copy", x_amz_copy_source="held/k", x_amz_tagging_directive=directive)
        check(reply.status == status, f"a copy drops tags only on request: {actions} {directive} {reply.status}")
    set_policy("held", statement("Allow", "*", "DeleteObject", "held/*"))
    reply = unsigned("POST", "/held?delete", b"<Delete><Object><Key>k</Key><ETag>0</ETag></Object></Delete>")
    check(b"s3:GetObject" in reply.body, "a deletion cannot test an ETag")


def sign_in(token: str, role: str = "staff", service: str = "s3", **more: object):
    """Returns a client of the other gateway."""
    key = sts.assume_role_with_web_identity(RoleArn=f"arn:aws:iam::cairn:role/{role}", RoleSessionName="test",
                                            WebIdentityToken=token, **more)["Credentials"]
    check(3500 < key["Expiration"].timestamp() - time.time() <= 3600, "the role limits the time")
    return connect(one.url, key["AccessKeyId"], key["SecretAccessKey"], session_token=key["SessionToken"], service=service)


def users_have_their_own_directories() -> None:
    top = bucket("home", "u2/k")
    set_policy("home", statement("Allow", "arn:aws:iam::cairn:role/staff", "*Object", "home/${aws:username}/*"),
               statement("Allow", "staff", "ListBucket", "home", StringLike={"s3:prefix": "${aws:username}/*"}))
    for algorithm in provider.keys:
        user = sign_in(provider.token(algorithm) + "\r\n", DurationSeconds=9000)
        user.put_object(Bucket="home", Key=f"u1/{algorithm}")
    check(provider.requests == 2, "the provider's keys are cached")
    check(user.list_objects_v2(Bucket="home", Prefix="u1/")["KeyCount"] == 3 and user.list_buckets()["Buckets"] == [], "listings")
    refused("AccessDenied", user.list_objects_v2, Bucket="home")
    check("s3:staff/u1" in c.admin("audit", "search", "--path", "/s3/home/u1"), "the audit trail names the user")
    url = user.generate_presigned_url("put_object", {"Bucket": "home", "Key": "u1/url"})
    check(unsigned("PUT", url.removeprefix(one.url)).status == 200, "a temporary key presigns")
    check(unsigned("GET", url_v2(user, "get_object", Bucket="home", Key="u1/url")).status == 200, "also with version 2")
    check([post(user.generate_presigned_post("home", key), b"").status for key in ("u1/f", "u2/f")] == [204, 403], "and signs forms")
    for name in ("u1", "*", "u?", "u2/d"):
        refused("AccessDenied", sign_in(provider.token(sub=name)).put_object, Bucket="home", Key="u2/d/k")
    caller = sign_in(provider.token(sub="u2/d"), service="sts").get_caller_identity()
    check(caller["Arn"].endswith(":assumed-role/staff/u2%2Fd"), f"a user learns the name of the directory: {caller}")
    refused("SignatureDoesNotMatch", connect(one.url, "admin", "wrong", service="sts").get_caller_identity)
    sign_in(provider.token(sub="u" * 200)).put_object(Bucket="home", Key="u" * 200 + "/k")
    deleted = user.delete_objects(Bucket="home", Delete={"Objects": [{"Key": "u1/f"}, {"Key": "u2/k"}]})["Deleted"]
    check(deleted == [{"Key": "u1/f"}], "a deletion of several keys")
    check(os.listdir(top / "u2") == ["k"], "the other user's directory is unchanged")


def reply_to(token: str) -> bytes:
    return unsigned("POST", f"/?Action=AssumeRoleWithWebIdentity&RoleArn=staff&WebIdentityToken={token}").body


def wrong_tokens_get_no_key() -> None:
    for algorithm in ("none", "HS256"):
        check(b"algorithm is not supported" in reply_to(provider.token(algorithm)), algorithm)
    good, other = provider.token().split("."), provider.token(sub="u2").split(".")
    for token in (provider.token(aud="other"), provider.token(iss=provider.url + "/x"),
                  provider.token(exp=None), provider.token(nbf=int(time.time()) + 600), ".".join(other[:2] + good[2:]), "opaque",
                  *(provider.token(name).rpartition(".")[0] + end for name in provider.keys for end in (".", ".AAAA", "." + "A" * 86))):
        refused("InvalidIdentityToken", sign_in, token=token)
    refused("ExpiredTokenException", sign_in, token=provider.token(exp=int(time.time()) - 100))
    for claims in ({"groups": None}, {"groups": ["*", "staff2"]}, {"sub": ""}):
        refused("AccessDenied", sign_in, token=provider.token(**claims))
    refused("AccessDenied", sign_in, token=provider.token(), role="default")
    refused("ValidationError", sign_in, token=provider.token(), Policy="{}")
    refused("IDPCommunicationError", sign_in, token=provider.token(), role="without-ca")
    pod = {"kubernetes.io": {"namespace": "team-a"}, "email": "u1@example.org"}
    sign_in(provider.token(**pod), "from-file").head_bucket(Bucket="home")
    refused("AccessDenied", sign_in, token=provider.token(**pod, email_verified=False), role="from-file")


def the_provider_fails_and_changes_its_keys() -> None:
    old = provider.token()
    check(b"<SessionToken>" in reply_to(old), "the parameters may be in the URL")
    provider.down = True
    provider.replace_keys()
    eventually(lambda: b"IDPCommunicationError" in reply_to(provider.token()), "the failure is reported")
    check(b"<SessionToken>" in reply_to(old), "known keys outlast the failure")
    provider.down = False
    eventually(lambda: b"<SessionToken>" in reply_to(provider.token()), "the new key is fetched")
    check(b"InvalidIdentityToken" in reply_to(old), "the old key is withdrawn")


def browsers_get_cors_headers() -> None:
    def preflight(origin: str = APP, method: str = "PUT", headers: str = "Content-Type, x-amz-meta-a") -> http.client.HTTPResponse:
        return unsigned("OPTIONS", "/cors/k", origin=origin, access_control_request_method=method, access_control_request_headers=headers)

    bucket("cors")
    rules = [{"AllowedOrigins": ["https://*.example.org"], "AllowedMethods": ["GET", "PUT"], "MaxAgeSeconds": 60,
              "AllowedHeaders": ["content-type", "x-amz-*"], "ExposeHeaders": ["ETag"]}]
    refused("InvalidRequest", admin.put_bucket_cors, Bucket="cors",
            CORSConfiguration={"CORSRules": [{**rules[0], "AllowedOrigins": [APP + "/"]}]})
    admin.put_bucket_cors(Bucket="cors", CORSConfiguration={"CORSRules": rules})
    check(one.s3.get_bucket_cors(Bucket="cors")["CORSRules"] == rules, "the rules are stored")
    check(preflight().getheader("Access-Control-Allow-Headers") == "Content-Type, x-amz-meta-a", "a preflight")
    check({r.status for r in (preflight(APP + ".test"), preflight(method="DELETE"), preflight(headers="range"))} == {403}, "no rule")
    reply = unsigned("GET", "/cors/k", origin=APP)
    check((reply.status, reply.getheader("Access-Control-Allow-Origin")) == (403, APP), "a script can read a refusal")
    check(unsigned("GET", "/cors/k").getheader("Vary") == "Origin", "caches keep the replies apart")
    admin.delete_bucket_cors(Bucket="cors")
    check(preflight().status == 403, "the rules are gone")


def post(form: dict, data: bytes, cut: int | None = None, **changes: str) -> http.client.HTTPResponse:
    body, kind = urllib3.encode_multipart_formdata({**form["fields"], **changes, "file": ("é 1.png", data), "submit": "Send"})
    return unsigned("POST", form["url"].removeprefix(one.url), body[:cut], content_type=kind)


def forms_upload_within_their_policy() -> None:
    top, data = bucket("forms"), os.urandom(3 << 20)
    free = [["starts-with", f"${name}", ""] for name in ("x-amz-meta-a", "success_action_status", "success_action_redirect")]
    form = one.s3.generate_presigned_post("forms", "up/${filename}", {"Content-Type": "image/png"},
                                          [["starts-with", "$Content-Type", "image/"], ["content-length-range", 1, len(data)], *free])
    for reply, code in ((post(form, b""), "EntityTooSmall"), (post(form, data + b"x"), "EntityTooLarge"),
                        (post(form, data, cut=-1000), "IncompleteBody"), (post(form, b"x", key="other"), "AccessDenied"),
                        (post(form, b"x", key="up/../x"), "InvalidArgument"), (post(form, b"x", extra="1"), "AccessDenied"),
                        (post(form, b"x", **{"Content-Type": "image/png,text/html"}), "AccessDenied"),
                        (post(form, b"x", **{"x-amz-meta-a": "1\netag: 2"}), "InvalidArgument"),
                        (post(form, b"x", policy="e30="), "SignatureDoesNotMatch"),
                        (post({**form, "url": "/site"}, b"x", bucket="forms"), "AccessDenied"),
                        (post({**form, "fields": {"key": "unsigned"}}, b"x"), "AccessDenied"),
                        (post(one.s3.generate_presigned_post("forms", "late", ExpiresIn=-5), b"x"), "AccessDenied")):
        check(f"<Code>{code}<" in reply.body.decode(), f"expected {code}: {reply.status} {reply.body}")
    check(os.listdir(top) == [], "a refused form stores nothing")
    check(b"/forms/up/%C3%A9%201.png</Location>" in post(form, b"x", success_action_status="201").body, "a reply in XML")
    reply = post(form, data, success_action_redirect=f"{APP}/?a=1", **{"x-amz-meta-a": "1"})
    check(reply.status == 303 and reply.getheader("Location").startswith(f"{APP}/?a=1&bucket=forms&key=up"), "a redirection")
    stored = admin.head_object(Bucket="forms", Key="up/é 1.png")
    check((top / "up/é 1.png").read_bytes() == data, "the file")
    check((stored["ContentType"], stored["Metadata"]) == ("image/png", {"a": "1"}), "its metadata")


def version_2_permits_only_what_was_signed() -> None:
    bucket("old", "other")
    at, saved_as = {"Bucket": "old", "Key": "é +&%41"}, 'attachment; filename="R&D"'
    put = url_v2(one.s3, "put_object", **at, ContentType="a/b", Metadata={"m": "1,2"})
    get = url_v2(one.s3, "get_object", **at, ResponseContentDisposition=saved_as, VersionId="null")
    part = url_v2(one.s3, "upload_part", **at, PartNumber=1, UploadId=admin.create_multipart_upload(**at)["UploadId"])
    check(unsigned("PUT", put, b"x", content_type="a/b", x_amz_meta_m="1,2").status == unsigned("PUT", part).status == 200, "uploads")
    for method, target in (("DELETE", put), ("PUT", put + "&legal-hold"), ("PUT", put + "&x-amz-copy-source=old/other"),
                           ("PUT", put.replace("Expires=", "Expires=1")), ("PUT", put.replace("?", "2?")),
                           ("GET", get + "&attributes"), ("GET", get + "&response-content-type=text/html"),
                           ("GET", get.replace("?", "?versionId=0&")), ("GET", get.replace("&versionId=", "%26versionId%3D")),
                           ("GET", url_v2(one.s3, "get_object", -5, **at)),
                           ("GET", url_v2(one.s3, "list_objects", Bucket="old").replace("encoding-type=url&", ""))):
        check(unsigned(method, target).status == 403, f"{method} {target}")
    for header in ({"content_type": "text/html"}, {"x_amz_copy_source": "old/other"}, {"host": "site.s3.example.org"}):
        check(unsigned("PUT", put, **header).status == 403, f"{header} is not signed")
    for reply in (unsigned("GET", get), unsigned("GET", get.removeprefix("/old"), host="old.s3.example.org")):
        shown = [reply.getheader(name) for name in ("Content-Type", "Content-Disposition", "x-amz-meta-m")]
        check((reply.body, shown) == (b"x", ["a/b", saved_as, "1,2"]), f"a download: {reply.body} {shown}")
    with version_2(one.s3):
        form = one.s3.generate_presigned_post("old", "form")
    check("signature" in form["fields"] and post(form, b"x").status == 204, "a form")
    check(post(form, b"x", key="other").status == post(form, b"x", signature="A" * 27 + "=").status == 403, "a changed form")
    set_policy("old", statement("Deny", "*", "*", "old/*", StringEquals={"s3:signatureversion": "AWS"}))
    check(unsigned("GET", get).status == post(form, b"x").status == 403, "a policy forbids version 2")
    one.s3.head_object(**at)


def a_policy_requires_an_acl() -> None:
    bucket("acl")
    at, acl = {"Bucket": "acl", "Key": "k"}, "bucket-owner-full-control"
    set_policy("acl", statement("Deny", "*", "PutObject", "acl/*", StringNotEquals={"s3:x-amz-acl": acl}))
    refused("AccessDenied", one.s3.put_object, **at)
    refused("AccessDenied", one.s3.create_multipart_upload, **at, ACL="private")
    one.s3.upload_part(**at, PartNumber=1, UploadId=one.s3.create_multipart_upload(**at, ACL=acl)["UploadId"])


def a_policy_requires_or_forbids_customer_keys() -> None:
    bucket("ssec", "source")
    s3, key, prefix = one.s3, with_key(bytes(32)), "x-amz-server-side-encryption-customer-"
    set_policy("ssec", *(
        statement("Deny", "*", "PutObject", f"ssec/{name}", Null={f"s3:{prefix}algorithm": absent})
        for name, absent in (("always", "true"), ("never", "false"))))
    no_key: dict[str, str] = {}
    for name, good, bad in (("always", key, no_key), ("never", no_key, key)):
        at = {"Bucket": "ssec", "Key": name}
        refused("AccessDenied", s3.put_object, **at, **bad)
        refused("AccessDenied", s3.copy_object, **at, CopySource="ssec/source", **bad)
        refused("AccessDenied", s3.create_multipart_upload, **at, **bad)
        upload = {**at, "UploadId": s3.create_multipart_upload(**at, **good)["UploadId"]}
        etag = s3.upload_part(**upload, PartNumber=1, **good)["ETag"]
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
        check(s3.get_object(**at, **good)["Body"].read() == b"", "the completion needs no key")
    fields = {prefix + name: value for name, value in zip(("algorithm", "key", "key-MD5"), key.values())}
    for name, status in (("always", 204), ("never", 403)):
        check(post(s3.generate_presigned_post("ssec", name, dict(fields), [fields]), b"x").status == status, "a form")
    check(s3.get_object(Bucket="ssec", Key="always", **key)["Body"].read() == b"x", "the form's key is used")


def a_renewed_certificate_needs_no_restart() -> None:
    def served() -> str:
        return ssl.get_server_certificate(tuple(two.address.split(":")))

    old = served()
    kept = http.client.HTTPSConnection(two.address, context=ssl.create_default_context(cafile=certificate))
    kept.connect()
    write(private_key, b"half written")
    check(served() == old, "the old certificate stays while the files are invalid")
    make_certificate(c.root)
    check(old != served() == Path(certificate).read_text("ascii"), "the new one is served")
    kept.request("GET", "/")
    check(kept.getresponse().status == 403, "an open connection goes on")


def write_accounts() -> None:
    keys = {"default": "", "admin": "manage_policies = true", "reader": "policy_only = true\nread_only = true"}
    roles = {"staff": f"claim.groups = admins, staff\npolicy_only = true\nissuer_ca = {certificate}", "without-ca": "claim.sub = *",
             "from-file": f"claim.kubernetes.io.namespace = team-*\nuser_claim = email\njwks = {c.root}/jwks"}
    text = "".join(f"[{n}]\naws_access_key_id = {n}\naws_secret_access_key = {n * 4}\n{more}\n" for n, more in keys.items())
    text += "".join(f"[{n}]\nissuer = {provider.url}\naudience = cairn\nrole_secret = {n * 8}\n{more}\n" for n, more in roles.items())
    write(f"{c.root}/keys", text.encode())
    write(f"{c.root}/jwks", json.dumps(provider.key_set()).encode())
    sh("chmod 600 keys", cwd=c.root)


with Cluster("s3-access", osds=1, replicas=1) as c:
    os.mkdir(f"{c.mount}/s3")
    certificate, private_key = make_certificate(c.root)
    provider = Provider(certificate, private_key)
    write_accounts()
    with gateway(c, s3_domain="s3.example.org") as one, gateway(c, s3_certificate=certificate, s3_private_key=private_key) as two:
        admin = two.client("admin", "admin" * 4)
        sts = boto3.client("sts", "us-east-1", endpoint_url=two.url, verify=certificate,
                           config=botocore.config.Config(signature_version=botocore.UNSIGNED, retries={"max_attempts": 0}, proxies={}))
        for test in (a_policy_publishes_objects, a_denial_has_no_way_around, reading_an_object_does_not_show_its_settings,
                     users_have_their_own_directories, wrong_tokens_get_no_key,
                     the_provider_fails_and_changes_its_keys, browsers_get_cors_headers, forms_upload_within_their_policy,
                     version_2_permits_only_what_was_signed, a_policy_requires_an_acl,
                     a_policy_requires_or_forbids_customer_keys, a_renewed_certificate_needs_no_restart):
            say(test.__name__)
            test()

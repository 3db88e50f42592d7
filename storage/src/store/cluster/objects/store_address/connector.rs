//! Corrects the requests and responses that `object_store` handles unlike the clouds' own clients.
//!
//! The library sends all its requests through one connector, also those for temporary keys. So a
//! correction here holds for every operation of every command.

use async_trait::async_trait;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService, ReqwestConnector,
};
use reqwest::StatusCode;

/// The error codes of AWS that say that something took too long. Its clients retry them (botocore,
/// `TransientRetryableChecker` and `RetryIDPCommunicationError` in `retries/`).
const TIMEOUT_CODES: [&str; 3] =
    ["RequestTimeout", "RequestTimeoutException", "IDPCommunicationError"];
/// The error codes of AWS that ask a client to slow down (botocore, `ThrottledRetryableChecker`),
/// without those of other services than S3, STS and KMS.
const THROTTLING_CODES: [&str; 10] = [
    "BandwidthLimitExceeded",
    "LimitExceededException",
    "PriorRequestNotComplete",
    "RequestLimitExceeded",
    "RequestThrottled",
    "RequestThrottledException",
    "SlowDown",
    "ThrottledException",
    "Throttling",
    "ThrottlingException",
];

/// Creates the HTTP clients of an object store.
#[derive(Debug)]
pub(super) struct CloudConnector;

impl HttpConnector for CloudConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(CloudClient(ReqwestConnector::default().connect(options)?)))
    }
}

#[derive(Debug)]
struct CloudClient(HttpClient);

#[async_trait]
impl HttpService for CloudClient {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        trim_identity_token(&mut request);
        let response = self.0.execute(request).await?;
        if response.status() != StatusCode::BAD_REQUEST {
            return Ok(response);
        }

        // The library retries by the status alone (`client/retry.rs`), and so does a starting node.
        let (mut head, body) = response.into_parts();
        let body = body.bytes().await?;
        head.status = status_by_code(&String::from_utf8_lossy(&body));
        Ok(HttpResponse::from_parts(head, body.into()))
    }
}

/// Returns the status that HTTP has for an error which AWS has sent with the status 400.
fn status_by_code(body: &str) -> StatusCode {
    let code = body.split_once("<Code>").and_then(|(_, rest)| rest.split_once("</Code>"));
    let code = code.map_or("", |(code, _)| code.trim());

    // S3 passes on the errors of the service that has its keys, as in `KMS.ThrottlingException`.
    match code.trim_start_matches("KMS.") {
        code if TIMEOUT_CODES.contains(&code) => StatusCode::REQUEST_TIMEOUT,
        code if THROTTLING_CODES.contains(&code) => StatusCode::TOO_MANY_REQUESTS,
        _ => StatusCode::BAD_REQUEST,
    }
}

/// Removes the line break behind the token of a workload. The library reads its file for each
/// request, and sends all of it (`web_identity` and `WorkloadIdentityOAuthProvider` in
/// `credential.rs`).
fn trim_identity_token(request: &mut HttpRequest) {
    if request.uri().query().is_some_and(|it| it.starts_with("Action=AssumeRoleWithWebIdentity&"))
        && let Ok(uri) = trim_parameter(&request.uri().to_string(), "WebIdentityToken=").parse()
    {
        *request.uri_mut() = uri;
    }
    if request.uri().path().ends_with("/oauth2/v2.0/token")
        && let Some(form) = request.body().as_bytes()
    {
        let trimmed = trim_parameter(&String::from_utf8_lossy(form), "client_assertion=");
        *request.body_mut() = trimmed.into();
    }
}

/// Returns URL-encoded parameters without the line breaks at the end of the one with this start.
fn trim_parameter(parameters: &str, start: &str) -> String {
    let trimmed = parameters.split('&').map(|parameter| {
        if parameter.starts_with(start) {
            parameter.trim_end_matches("%0A").trim_end_matches("%0D")
        } else {
            parameter
        }
    });
    Vec::from_iter(trimmed).join("&")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_timeout_or_throttling_gets_a_status_that_is_retried() {
        for (body, status) in [
            ("<Error><Code>RequestTimeout</Code></Error>", 408),
            ("<ErrorResponse><Error><Code>IDPCommunicationError</Code></Error>", 408),
            ("<ErrorResponse><Error><Code>Throttling</Code></Error>", 429),
            ("<Error><Code>KMS.ThrottlingException</Code></Error>", 429),
            ("<Error><Code>InvalidArgument</Code><Key>RequestTimeout</Key></Error>", 400),
            ("", 400),
        ] {
            assert_eq!(status_by_code(body), status, "{body}");
        }
    }

    #[test]
    fn the_token_of_a_workload_is_sent_without_its_line_break() {
        let sts = "https://sts.invalid/?Action=AssumeRoleWithWebIdentity&WebIdentityToken=a.b";
        let mut request = HttpRequest::new(String::new().into());
        *request.uri_mut() = format!("{sts}%0D%0A").parse().unwrap();
        trim_identity_token(&mut request);
        assert_eq!(request.uri().to_string(), sts);

        let mut request = HttpRequest::new("a=%0A&client_assertion=a.b%0A&b=c".to_owned().into());
        *request.uri_mut() = "https://login.invalid/tenant/oauth2/v2.0/token".parse().unwrap();
        trim_identity_token(&mut request);
        assert_eq!(request.body().as_bytes().unwrap(), "a=%0A&client_assertion=a.b&b=c");
    }
}

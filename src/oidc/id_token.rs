//! Verifies an ID token (Core, section 3.1.3.7). jsonwebtoken checks the signature, the issuer, the
//! audience and the times, with a leeway of 60 seconds.

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{Jwk, PublicKeyUse};
use jsonwebtoken::{AlgorithmFamily, DecodingKey, Validation};
use serde_json::Value;

use super::signatures;

pub(super) struct Expected<'a> {
    pub(super) issuer: &'a str,
    pub(super) client_id: &'a str,
    pub(super) nonce: &'a str,
}

/// The claims of a valid token.
pub(super) fn verify(token: &str, keys: &[Jwk], expected: &Expected<'_>) -> Result<Value, String> {
    let claims = signed_claims(token, keys, expected).map_err(|kind| explain(&kind))?;
    let has_other_audiences = claims["aud"].as_array().is_some_and(|all| all.len() > 1);
    if claims.get("azp").map_or(has_other_audiences, |party| party != expected.client_id) {
        return Err(explain(&ErrorKind::InvalidAudience));
    }
    if claims["nonce"] != expected.nonce {
        return Err("the ID token has the nonce of another sign-in".to_owned());
    }
    Ok(claims)
}

fn signed_claims(token: &str, keys: &[Jwk], expected: &Expected<'_>) -> Result<Value, ErrorKind> {
    signatures::install();
    let header = jsonwebtoken::decode_header(token).ok();
    let header = header.filter(|header| header.alg.family() != AlgorithmFamily::Hmac);
    let header = header.ok_or(ErrorKind::InvalidAlgorithm)?;
    let mut validation = Validation::new(header.alg);
    validation.set_issuer(&[expected.issuer]);
    validation.set_audience(&[expected.client_id]);
    validation.set_required_spec_claims(&["iss", "aud", "exp", "sub"]);
    validation.validate_nbf = true;
    keys.iter()
        .filter(|key| header.kid.is_none() || key.common.key_id == header.kid)
        .filter(|key| key.common.public_key_use != Some(PublicKeyUse::Encryption))
        .filter_map(|key| DecodingKey::from_jwk(key).ok())
        .filter(|key| key.family() == header.alg.family())
        .map(|key| jsonwebtoken::decode(token, &key, &validation).map_err(|it| it.into_kind()))
        .find(|decoded| !matches!(decoded, Err(ErrorKind::InvalidSignature)))
        .map_or(Err(ErrorKind::InvalidSignature), |decoded| Ok(decoded?.claims))
}

fn explain(kind: &ErrorKind) -> String {
    let problem = match kind {
        ErrorKind::InvalidSignature => "has no signature by a key of the provider",
        ErrorKind::InvalidAlgorithm => "has no supported algorithm: let the provider use RS256",
        ErrorKind::InvalidIssuer => "has another issuer: check --oidc-issuer",
        ErrorKind::InvalidAudience => "has another audience: check --oidc-client-id",
        ErrorKind::ExpiredSignature => "has expired: check the clocks",
        ErrorKind::ImmatureSignature => "is not valid yet: check the clocks",
        ErrorKind::MissingRequiredClaim(name) => &format!("lacks the claim {name}"),
        _ => "is malformed",
    };
    format!("the ID token {problem}")
}

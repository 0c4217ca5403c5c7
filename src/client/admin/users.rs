//! The calls for users, tokens and logins.

use reqwest::Method;
use serde::Serialize;

use crate::Client;
use crate::error::ClientError;
use crate::transport::Request;
use ddb_protocol::{
    AuthBody, AuthInfo, CreatedToken, LoggedIn, Login, TokenBody, TokenList, UserBody, UserInfo, UserList, Whoami,
    encode_body, encode_segment,
};

const AUTH: &str = "/v1/auth";

fn user_path(name: &str) -> String {
    format!("/v1/users/{}", encode_segment(name))
}

fn write(method: Method, path: String, body: &impl Serialize) -> Request {
    Request::write(method, path, encode_body(body))
}

impl Client {
    /// Logs in with a password and gets a token.
    ///
    /// # Errors
    /// As for every call.
    pub async fn login(&self, login: &Login) -> Result<LoggedIn, ClientError> {
        let mut request = Request::read(Method::POST, "/v1/login");
        request.body = encode_body(login).into();
        self.ask(&request.header("content-type", "application/json".into())).await
    }

    /// Ends the client's login.
    ///
    /// # Errors
    /// As for every call.
    pub async fn logout(&self) -> Result<(), ClientError> {
        self.call(&Request::read(Method::POST, "/v1/logout")).await.map(drop)
    }

    /// The client's user and rights.
    ///
    /// # Errors
    /// As for every call.
    pub async fn whoami(&self) -> Result<Whoami, ClientError> {
        self.ask(&Request::read(Method::GET, "/v1/whoami")).await
    }

    /// All users.
    ///
    /// # Errors
    /// As for every call.
    pub async fn users(&self) -> Result<UserList, ClientError> {
        self.ask(&self.get("/v1/users")).await
    }

    /// One user.
    ///
    /// # Errors
    /// As for every call.
    pub async fn user(&self, name: &str) -> Result<UserInfo, ClientError> {
        self.ask(&self.get(&user_path(name))).await
    }

    /// Creates a user.
    ///
    /// # Errors
    /// As for every call.
    pub async fn create_user(&self, name: &str, body: &UserBody) -> Result<UserInfo, ClientError> {
        self.ask(&write(Method::PUT, user_path(name), body).header("if-none-match", "*".into())).await
    }

    /// Changes a user.
    ///
    /// # Errors
    /// As for every call.
    pub async fn change_user(&self, name: &str, body: &UserBody) -> Result<UserInfo, ClientError> {
        self.ask(&write(Method::PATCH, user_path(name), body)).await
    }

    /// Drops a user and all its tokens.
    ///
    /// # Errors
    /// As for every call.
    pub async fn drop_user(&self, name: &str) -> Result<(), ClientError> {
        self.call(&Request::write(Method::DELETE, user_path(name), Vec::new())).await.map(drop)
    }

    /// The user's own tokens, or all that the user may see.
    ///
    /// # Errors
    /// As for every call.
    pub async fn tokens(&self, all: bool) -> Result<TokenList, ClientError> {
        let request = self.get("/v1/tokens");
        self.ask(&if all { request.param("all", "true") } else { request }).await
    }

    /// Adds a token with the digest in `body`.
    ///
    /// # Errors
    /// As for every call.
    pub async fn create_token(&self, body: &TokenBody) -> Result<CreatedToken, ClientError> {
        self.ask(&write(Method::POST, "/v1/tokens".into(), body)).await
    }

    /// Revokes a token of `user`, or of the client's own user.
    ///
    /// # Errors
    /// As for every call.
    pub async fn revoke_token(&self, name: &str, user: Option<&str>) -> Result<(), ClientError> {
        let request = Request::write(Method::DELETE, format!("/v1/tokens/{}", encode_segment(name)), Vec::new());
        let request = user.into_iter().fold(request, |request, user| request.param("user", user));
        self.call(&request).await.map(drop)
    }

    /// Whether logins are required, and the requests that the answering node refused.
    ///
    /// # Errors
    /// As for every call.
    pub async fn auth(&self) -> Result<AuthInfo, ClientError> {
        self.ask(&Request::read(Method::GET, AUTH)).await
    }

    /// Sets whether logins are required.
    ///
    /// # Errors
    /// As for every call.
    pub async fn set_auth(&self, body: &AuthBody) -> Result<AuthInfo, ClientError> {
        self.ask(&write(Method::PUT, AUTH.into(), body)).await
    }
}

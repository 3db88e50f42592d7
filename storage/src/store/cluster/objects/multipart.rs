//! Runs the requests of a multipart upload on the network threads.

use std::sync::Arc;

use async_trait::async_trait;
use object_store::path::Path;
use object_store::{
    Error, MultipartUpload, ObjectStoreExt as _, PutMultipartOptions, PutPayload, PutResult,
    Result, UploadPart,
};
use tokio::sync::Mutex;

use super::{RemoteStore, WRITE_TIMEOUT, within, write_wait};

/// An upload whose caller waits for each part before it gives the next.
#[derive(Debug)]
pub(super) struct RemoteUpload {
    remote: RemoteStore,
    upload: Arc<Mutex<Box<dyn MultipartUpload>>>,
}

impl RemoteUpload {
    /// Fails if the object exists. `object_store` has no conditional form of a multipart upload.
    pub(super) async fn begin(
        remote: RemoteStore,
        location: Path,
        options: PutMultipartOptions,
    ) -> Result<RemoteUpload> {
        match remote.head(&location).await {
            Err(Error::NotFound { .. }) => {}
            Err(error) => return Err(error),
            Ok(_) => {
                let path = location.to_string();
                return Err(Error::AlreadyExists { path, source: "it is written once".into() });
            }
        }
        let store = remote.store.clone();
        let starting = async move { store.put_multipart_opts(&location, options).await };
        let upload = remote.run(&remote.requests.writes, within(WRITE_TIMEOUT, starting)).await?;
        Ok(RemoteUpload { remote, upload: Arc::new(Mutex::new(upload)) })
    }
}

#[async_trait]
impl MultipartUpload for RemoteUpload {
    fn put_part(&mut self, part: PutPayload) -> UploadPart {
        let (upload, timeout) =
            (self.upload.clone(), write_wait(WRITE_TIMEOUT, part.content_length()));
        let writing = async move { upload.lock().await.put_part(part).await };
        Box::pin(self.remote.run(&self.remote.requests.writes, within(timeout, writing)))
    }

    async fn complete(&mut self) -> Result<PutResult> {
        let upload = self.upload.clone();
        let ending = async move { upload.lock().await.complete().await };
        self.remote.run(&self.remote.requests.writes, within(WRITE_TIMEOUT, ending)).await
    }

    async fn abort(&mut self) -> Result<()> {
        let upload = self.upload.clone();
        let ending = async move { upload.lock().await.abort().await };
        self.remote.run(&self.remote.requests.deletes, within(WRITE_TIMEOUT, ending)).await
    }
}

"""Imitates the two outside services: the partner, and OpenAI's API. Neither is instrumented."""

import time
from dataclasses import dataclass, field

from json_server import Response
from ledger import Completion
from server import Json

PARTNER_LATENCY_S = 0.008
MODEL_LATENCY_S = 0.15
RETRY_AFTER_MS = 50


def partner(_request: Json) -> Response:
    """Answer with an exchange rate."""
    time.sleep(PARTNER_LATENCY_S)
    return Response({"rate": 1.08})


@dataclass
class Model:
    """The API of chat completions. With `is_limited`, it refuses every second new prompt."""

    is_limited: bool = False
    # The result for each prompt. A retry gets the same result.
    completions: dict[str, Completion] = field(default_factory=dict)

    def respond(self, request: Json) -> Response:
        """Answer a request for a completion."""
        prompt = request["messages"][-1]["content"]
        if prompt not in self.completions:
            self.completions[prompt] = self._decide(prompt)
        completion = self.completions[prompt]
        if completion.status == 429:
            error = {
                "message": f"Rate limit reached for {request['model']} on requests per minute.",
                "type": "requests",
                "code": "rate_limit_exceeded",
            }
            return Response({"error": error}, 429, {"retry-after-ms": str(RETRY_AFTER_MS)})
        time.sleep(MODEL_LATENCY_S)
        message = {"role": "assistant", "content": f"The customer says: {prompt.split('.')[0]}."}
        body = {
            "id": f"chatcmpl-{len(self.completions):06}",
            "object": "chat.completion",
            "created": int(time.time()),
            "model": f"{request['model']}-2024-07-18",
            "choices": [{"index": 0, "message": message, "finish_reason": "stop"}],
            "usage": {
                "prompt_tokens": completion.input_tokens,
                "completion_tokens": completion.output_tokens,
                "total_tokens": completion.input_tokens + completion.output_tokens,
            },
        }
        return Response(body)

    def _decide(self, prompt: str) -> Completion:
        if self.is_limited and len(self.completions) % 2 == 0:
            return Completion(status=429, input_tokens=0, output_tokens=0)
        words = len(prompt.split())
        return Completion(status=200, input_tokens=20 + 2 * words, output_tokens=4 + words)

using System.Buffers.Text;
using System.Text;
using OrleansPbft.Client;

namespace OrleansPbft.Fuzzing;

/// <summary>Fuzzes the reader of signed calls. A token must be read, or be rejected with a reason.</summary>
/// <remarks>An input with two lines is a header and a payload, which are encoded first. Any other input is a token.</remarks>
internal sealed class TokenTarget : ITarget
{
    // The key is the generator of the curve.
    private const string Header =
        """{"alg":"ES256","typ":"pbft-call+jwt","jwk":{"kty":"EC","crv":"P-256","x":"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY","y":"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"}}""";
    private const string Payload =
        """{"aud":"a","relay":"b","jti":"c","exp":60,"read":false,"call":{"grain":"Sink","key":"1","call":"Shape","args":{"a":[1]}}}""";

    public AllocationLimit Limit => new(Fixed: 64 << 10, PerByte: 256);

    public IEnumerable<string> Tokens =>
        ["null", "[]", "{}", "==", "e999", "99999999999999", "\\ud800", "\"id\":\"a\",", "\"user\":{},"];

    public IEnumerable<byte[]> Seeds()
    {
        var lines = Encoding.UTF8.GetBytes($"{Header}\n{Payload}");
        return [lines, ToToken(lines)];
    }

    public TestCase Prepare(byte[] input)
    {
        var token = ToToken(input);
        return new(token.Length, () => Read(token));
    }

    private static bool Read(byte[] token)
    {
        if (SignedCall.TryParse(token) is not { } signed)
            return false;
        _ = DateTimeOffset.FromUnixTimeSeconds(signed.Claims.Expiry);
        _ = GrainCall.Decode(signed.Call.Encode());
        _ = new LedgerCall(GrainCall.Service, token, result: default).OperationText;
        return true;
    }

    private static byte[] ToToken(byte[] input) =>
        Repair.Split(input, "\n"u8).ToArray() is [var header, var payload]
            ? Encoding.UTF8.GetBytes(
                $"{Base64Url.EncodeToString(header)}.{Base64Url.EncodeToString(payload)}.{new string('Q', 86)}"
            )
            : input;
}

using System.Security.Cryptography;
using System.Text;
using OrleansPbft.Core;

namespace OrleansPbft.Services.Tests.Ledger;

/// <summary>
/// A reference model of the ledger that keeps all leaves and bodies in lists. It implements
/// docs/reference/ledger-format.md independently of the product.
/// </summary>
internal sealed class LedgerModel
{
    public LedgerModel() => Tree = new(Leaves);

    public List<byte[]> Leaves { get; } = [];

    public List<byte[]> Bodies { get; } = [];

    public Rfc6962 Tree { get; }

    public int Count => Leaves.Count;

    /// <summary>Adds the operations of a request that was executed.</summary>
    public void Add(Request request, IEnumerable<OperationResult> results, SequenceNumber sequence, Instant time)
    {
        foreach (var (addressed, result) in request.Operations.Zip(results))
        {
            var service = addressed.IsEmpty ? null : LedgerUnderTest.Names.ElementAtOrDefault(addressed.Span[0] - 0x80);
            var operation = service is null ? addressed : addressed[1..];
            var isOmitted = service == ILedger.ServiceName && result.Status == ExecutionStatus.Done;
            service ??= "";
            byte[] data = isOmitted ? [] : result.Data.ToArray();
            var needsRight =
                result.Status == ExecutionStatus.Done && (!isOmitted || operation.Span.IndexOf("\"erase\""u8) >= 0);
            var isAbridged = !needsRight && operation.Length + data.Length > 1024;
            if (isAbridged)
                (operation, data) = (SHA256.HashData(operation.Span), [.. data.Take(256)]);
            byte[] body =
            [
                .. SaltOf(request, Count),
                (byte)((int)result.Status + (isAbridged ? 128 : 0)),
                .. LittleEndian(service.Length, 2),
                .. Encoding.UTF8.GetBytes(service),
                .. LittleEndian(operation.Length, 4),
                .. operation.Span,
                .. data,
            ];
            Bodies.Add(body);
            Leaves.Add([
                1,
                .. LittleEndian(sequence.Value, 8),
                .. LittleEndian(time.Microseconds, 8),
                .. Convert.FromHexString(request.Id.Client.ToString()),
                .. SHA256.HashData(body),
            ]);
        }
    }

    private static byte[] SaltOf(Request request, long index)
    {
        using var aes = Aes.Create();
        aes.Key = SHA256.HashData([.. request.Envelope.ToArray().TakeLast(4096)]);
        return aes.EncryptEcb([.. LittleEndian(index, 8), .. new byte[8]], PaddingMode.None);
    }

    private static IEnumerable<byte> LittleEndian(long number, int bytes) =>
        Enumerable.Range(0, bytes).Select(i => (byte)(number >> (8 * i)));
}

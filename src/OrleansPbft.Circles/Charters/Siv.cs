using Org.BouncyCastle.Crypto;
using Org.BouncyCastle.Crypto.Modes;
using Org.BouncyCastle.Crypto.Parameters;

namespace OrleansPbft.Circles;

/// <summary>AES-256-GCM-SIV (RFC 8452). Thread-safe.</summary>
/// <remarks>
/// Parties must compute equal ciphertext, so no nonce can be random. With this mode, a repeated nonce shows only whether
/// two messages are equal.
/// </remarks>
internal sealed class Siv(byte[] key)
{
    public const int NonceBytes = 12;

    private readonly KeyParameter _key = new(key);

    [field: ThreadStatic]
    private static GcmSivBlockCipher Cipher => field ??= new(AesUtilities.CreateEngine());

    public byte[] Seal(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associated, ReadOnlySpan<byte> plaintext) =>
        Run(isSealing: true, nonce, associated, plaintext);

    /// <returns>Null if the message was changed, or belongs elsewhere.</returns>
    public byte[]? TryOpen(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associated, ReadOnlySpan<byte> message)
    {
        try
        {
            return Run(isSealing: false, nonce, associated, message);
        }
        catch (InvalidCipherTextException)
        {
            return null;
        }
    }

    private byte[] Run(
        bool isSealing,
        ReadOnlySpan<byte> nonce,
        ReadOnlySpan<byte> associated,
        ReadOnlySpan<byte> input
    )
    {
        var cipher = Cipher;
        cipher.Init(isSealing, new AeadParameters(_key, macSize: 128, nonce.ToArray()));
        cipher.ProcessAadBytes(associated);
        var output = new byte[cipher.GetOutputSize(input.Length)];
        cipher.ProcessBytes(input, output);
        cipher.DoFinal(output);
        return output;
    }
}

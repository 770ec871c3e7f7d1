namespace OrleansPbft.ClientConsole.Keys;

/// <summary>
/// Lets another program sign one statement, for example with a hardware key. The program receives the key's fingerprint
/// as its argument and the 32 bytes of the digest as its input. Its output is the signature, as r ‖ s or in DER.
/// </summary>
internal sealed class OutsideSigner(PublicKey key, string[] statement, AdminKeyAccess access) : ISigner
{
    /// <summary>Enough for a person to enter a PIN, and less than the lifetime of a new voting key's statement.</summary>
    public static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(90);

    private const int MaxOutputBytes = 1024; // a signature has at most 72

    public PublicKey PublicKey => key;

    /// <exception cref="CryptographicException">The program fails, hangs, or does not sign with the key.</exception>
    /// <exception cref="IOException">The program cannot be started.</exception>
    public void Sign(in Digest hash, Span<byte> signature)
    {
        var digest = new byte[Digest.Bytes];
        hash.CopyTo(digest);
        access.Tell([
            $"{access.Signer} is to sign with the key {key.Fingerprint}:",
            .. statement.Select(static line => $"  {line}"),
            $"  digest {Convert.ToHexStringLower(digest)}",
        ]);
        // ISigner is synchronous for the keys in memory, and the command has no other work while it waits.
        var output = RunAsync(digest).GetAwaiter().GetResult();
        using var verifier = key.TryImport()!;
        var verified = EcdsaSignature.ReadVerified(verifier, digest, output)
            ?? throw Failure(
                $"wrote {output.Length} bytes that are not a signature of this digest with the key {key.Fingerprint}. "
                    + "It must use that key, must not hash the digest again, and must write only the signature"
            );
        verified.CopyTo(signature);
    }

    private async Task<byte[]> RunAsync(byte[] digest)
    {
        using var process = ProcessControl.Start(
            new(access.Signer!, [key.Fingerprint]) { RedirectStandardInput = true, RedirectStandardOutput = true }
        );
        using var late = new CancellationTokenSource(TimeLimit, access.Context.Io.Time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(late.Token, access.Cancelled);
        await using var stream = process.StandardOutput.BaseStream;
        try
        {
            await SendAsync(process.StandardInput.BaseStream, digest);
            var output = new byte[MaxOutputBytes];
            var length = await stream.ReadAtLeastAsync(output, output.Length, throwOnEndOfStream: false, stop.Token);
            if (length == output.Length)
                throw Failure("wrote much more than a signature");
            await process.WaitForExitAsync(stop.Token);
            return process.ExitCode == 0 ? output[..length] : throw Failure($"ended with exit code {process.ExitCode}");
        }
        catch (OperationCanceledException) when (late.IsCancellationRequested)
        {
            throw Failure($"did not answer within {TimeLimit.TotalSeconds} s, and was stopped");
        }
        finally
        {
            process.Kill(entireProcessTree: true); // does nothing if the program has ended
        }
    }

    private static async Task SendAsync(Stream input, byte[] digest)
    {
        try
        {
            await using (input)
                await input.WriteAsync(digest);
        }
        catch (IOException)
        {
            // The program has ended without reading. Its exit code or its output gives the better error.
        }
    }

    private CryptographicException Failure(string what) =>
        new($"The signer {access.Signer} {what}. Nothing was changed. See 'pbft docs admin-key the-signer'.");
}

namespace OrleansPbft.Fuzzing;

/// <summary>Decoders that are fuzzed together. What they do must depend only on the input.</summary>
internal interface ITarget
{
    /// <summary>How much memory decoding may allocate.</summary>
    AllocationLimit Limit { get; }

    /// <summary>Words that the fuzzer inserts, because it would hardly guess them.</summary>
    IEnumerable<string> Tokens => [];

    /// <summary>Makes the valid inputs from which the fuzzer starts.</summary>
    IEnumerable<byte[]> Seeds();

    /// <summary>
    /// Turns an input into a test case, and repairs the checksums, digests and signatures that mutation has broken.
    /// </summary>
    TestCase Prepare(byte[] input);
}

/// <summary>An input that is ready for its decoder.</summary>
/// <param name="Bytes">How many bytes the decoder gets.</param>
/// <param name="Decode">
/// Returns true if they are accepted, and false if they are refused as documented. Any exception is a bug.
/// </param>
internal sealed record TestCase(int Bytes, Func<bool> Decode);

/// <summary>Limits the sum of all allocations, which includes garbage.</summary>
internal readonly record struct AllocationLimit(int Fixed, int PerByte)
{
    public long For(int bytes) => Fixed + ((long)PerByte * bytes);
}

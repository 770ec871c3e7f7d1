namespace OrleansPbft.ReplicatedGrains;

/// <summary>Limits the texts of failures, which become part of outcomes.</summary>
internal static class FailureText
{
    public const int MaxMessageChars = 4000;

    /// <summary>Truncates a message, and replaces unpaired surrogates so that the result is valid Unicode.</summary>
    public static string Shorten(string message, int chars = MaxMessageChars) =>
        Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(message[..Math.Min(message.Length, chars)]));
}

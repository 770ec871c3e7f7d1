namespace OrleansPbft.Core;

/// <summary>Keeps an error message from growing with the input that it quotes.</summary>
internal static class ErrorText
{
    /// <summary>Leaves out the middle of a longer text, because the advice of a message follows its quotation.</summary>
    public static string Abridge(string text, int maxChars = 200)
    {
        if (text.Length <= maxChars)
            return text;
        var (head, tail) = (maxChars / 2, text.Length - (maxChars / 2));
        head -= char.IsLowSurrogate(text[head]) ? 1 : 0;
        tail += char.IsLowSurrogate(text[tail]) ? 1 : 0;
        return $"{text[..head]}[...]{text[tail..]}";
    }
}
